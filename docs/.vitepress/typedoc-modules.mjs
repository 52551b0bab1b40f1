import { Comment, CommentTag, Converter } from 'typedoc'

/** What a user imports, by the file that exports it. */
const NAMES = {
  index: 'rollcall',
  service: 'rollcall/service',
  presence: 'rollcall/presence',
  'presence/postgres': 'rollcall/presence/postgres',
  'presence/browser': 'rollcall/presence/browser',
  'pubsub/socket-io': 'rollcall/socket.io',
  'calls/http': 'rollcall/fetch',
  'calls/grpc': 'rollcall/grpc',
  'calls/proxy': 'rollcall/proxy',
  docker: 'rollcall/docker',
  http: 'rollcall/http',
  metrics: 'rollcall/metrics',
  'metrics/opentelemetry': 'rollcall/opentelemetry',
  console: 'rollcall/console',
  testing: 'rollcall/testing',
  'transports/libp2p': 'rollcall/libp2p',
}

/** Exports that few programs need: the defaults as objects, and the ports for a transport or a clock of one's own. */
const ADVANCED =
  /^(?:\w+_DEFAULTS|Transport(?:Events)?|Channel(?:Purpose)?|AccessFingerprints|DialState|SeedState|Clock|Timer|Random)$/

/** Names each module as the package exports it, and lists its advanced exports apart. */
export function load(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children ?? []) {
      module.name = NAMES[module.name] ?? module.name
      for (const member of module.children ?? []) {
        if (!ADVANCED.test(member.name)) continue
        member.comment ??= new Comment()
        member.comment.blockTags.push(new CommentTag('@group', [{ kind: 'text', text: 'Advanced' }]))
      }
    }
  })
}
