// See `README.md` in this folder.
exports.attempt = () => {
  try {
    return { module: require('@opentelemetry/api') }
  } catch (error) {
    return { error }
  }
}
