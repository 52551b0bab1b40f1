import { Converter } from 'typedoc'

/** What a user imports, by the file that exports it. */
const NAMES = {
  index: 'rollcall',
  presence: 'rollcall/presence',
  fetch: 'rollcall/fetch',
  grpc: 'rollcall/grpc',
  proxy: 'rollcall/proxy',
  docker: 'rollcall/docker',
  http: 'rollcall/http',
  metrics: 'rollcall/metrics',
  opentelemetry: 'rollcall/opentelemetry',
  console: 'rollcall/console',
  testing: 'rollcall/testing',
  'transports/libp2p': 'rollcall/libp2p',
}

/** Names each module as the package exports it. */
export function load(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children ?? []) module.name = NAMES[module.name] ?? module.name
  })
}
