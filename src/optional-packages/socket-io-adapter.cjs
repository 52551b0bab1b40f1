// See `README.md` in this folder.
exports.attempt = () => {
  try {
    return { module: require('socket.io-adapter') }
  } catch (error) {
    return { error }
  }
}
