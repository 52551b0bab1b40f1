// See `README.md` in this folder.
exports.attempt = () => {
  try {
    return { module: require('prom-client') }
  } catch (error) {
    return { error }
  }
}
