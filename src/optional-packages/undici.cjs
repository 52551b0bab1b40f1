// See `README.md` in this folder.

/** Where older versions of undici keep their global dispatcher. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.1')

exports.attempt = () => {
  // undici makes itself the global dispatcher, unless there is one. The first use of this class makes Node set its own.
  Reflect.get(globalThis, 'Response')
  const dispatcher = globalThis[DISPATCHER]
  try {
    // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
    return { module: process.versions.bun ? require('undici/index.js') : require('undici') }
  } catch (error) {
    return { error }
  } finally {
    // On Bun and Deno, undici replaces it anyway.
    if (dispatcher !== undefined) Reflect.set(globalThis, DISPATCHER, dispatcher)
  }
}
