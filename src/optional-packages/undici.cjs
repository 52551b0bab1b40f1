// See `README.md` in this folder.
exports.attempt = () => {
  try {
    // Under the bare name, Bun gives a module of its own, whose pools are empty classes.
    return { module: process.versions.bun ? require('undici/index.js') : require('undici') }
  } catch (error) {
    return { error, version: version() }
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
