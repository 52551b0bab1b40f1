// See `README.md` in this folder.

/** Where the `fetch` of Node 20 to 24 finds its dispatcher. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.1')

exports.attempt = () => {
  // undici makes itself the global dispatcher, unless there is one. The first use of this class makes Node set its own.
  Reflect.get(globalThis, 'Response')
  const dispatcher = globalThis[DISPATCHER]
  try {
    // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
    return { module: process.versions.bun ? require('undici/index.js') : require('undici') }
  } catch (error) {
    return { error, version: version() }
  } finally {
    // undici 8 replaces it anyway.
    if (dispatcher !== undefined) Reflect.set(globalThis, DISPATCHER, dispatcher)
  }
}

/** undici 8 needs a later Node than rollcall does. */
function version() {
  try {
    return require('undici/package.json').version
  } catch {
    return undefined
  }
}
