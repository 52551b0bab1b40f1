// node ready.mjs PORT: a probe for an image without curl.
import { get } from 'node:http'

get(`http://127.0.0.1:${process.argv[2]}/readyz`, ({ statusCode }) =>
  process.exit(statusCode === 200 ? 0 : 1),
)
