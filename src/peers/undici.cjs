// See `README.md` in this folder.
exports.attempt = () => {
  try {
    return { module: require('undici') }
  } catch (error) {
    return { error }
  }
}
