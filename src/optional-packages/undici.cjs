// See `README.md` in this folder.

/** Where older versions of undici keep their global dispatcher. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.1')

exports.load = () => {
  // undici makes itself the global dispatcher, unless there is one. The first use of this class makes Node set its own.
  Reflect.get(globalThis, 'Response')
  const dispatcher = globalThis[DISPATCHER]
  // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
  const undici = process.versions.bun ? require('undici/index.js') : require('undici')
  // On Bun and Deno, undici has replaced it anyway.
  if (dispatcher !== undefined) Reflect.set(globalThis, DISPATCHER, dispatcher)
  return undici
}
