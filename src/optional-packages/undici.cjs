// See `README.md` in this folder.
exports.attempt = () => {
  try {
    // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
    return { module: process.versions.bun ? require('undici/index.js') : require('undici') }
  } catch (error) {
    return { error }
  }
}
