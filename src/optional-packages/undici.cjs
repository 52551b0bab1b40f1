// See `README.md` in this folder.
exports.attempt = () => {
  // undici makes itself the global dispatcher, unless there is one. The first use of this class makes Node set its own.
  Reflect.get(globalThis, 'Response')
  try {
    // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
    return { module: process.versions.bun ? require('undici/index.js') : require('undici') }
  } catch (error) {
    return { error }
  }
}
