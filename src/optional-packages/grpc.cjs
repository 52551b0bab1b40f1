// See `README.md` in this folder.
exports.attempt = () => {
  try {
    return { module: require('@grpc/grpc-js') }
  } catch (error) {
    return { error }
  }
}
