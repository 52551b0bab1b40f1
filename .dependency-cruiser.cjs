/** Who may import whom. Type imports count. Run by test/package/layers.test.ts. */

/** What the parts outside the registry may know of it: its public types, and its checks. */
const REGISTRY_API =
  '^src/registry/(api/.*|registry|internals|operations/(doctor|journal)/types|definition/(address|validation))\\.ts$'

/** The parts that only a sub-path of the package, or the command, loads. */
const FACES = 'metrics|questions|console|http|page|cli|calls|docker|presence|pubsub|service'

/** It runs when the package is built, and only its result is in the package. */
const BUILD_STEP = '^src/http/page/built-page\\.mjs$'

const FACES_AND_PACKAGES = `^(src/(${FACES})/|node_modules/(prom-client|@opentelemetry|undici|@grpc)/)`

/** The port to the members of a tracker that are not public. */
const INTERNALS = '^src/tracker/internals\\.ts$'

/** The places that make a `LocalNode`. All other parts are given what they need of it. */
const USERS_OF_INTERNALS = [
  '^src/tracker/(tracker|local-node|log/(tracker-log|alone-warning))\\.ts$',
  '^src/registry/create-registry\\.ts$',
]

/** @param except - a folder inside it that has a rule of its own */
const only = (from, allowed, except) => ({
  name: `${from}-imports-only`,
  severity: 'error',
  from: { path: `^src/${from}/`, pathNot: except === undefined ? BUILD_STEP : `^src/${from}/${except}/` },
  to: { pathNot: [`^src/${from}/`, '^src/base/', INTERNALS, ...allowed] },
})

/** The folders of the registry, the lowest first. The operations are above the core, which never imports them. */
const REGISTRY_FOLDERS = [
  'health',
  'api',
  'versions',
  'definition',
  'balance',
  'state',
  'stages',
  'lookup',
  'watch',
  'observers',
  'registration',
  'lifecycle',
  'holds',
  'operations/journal',
  'operations/levers',
  'operations/doctor',
]

/** A folder imports only those before it, and no file of `src/registry` itself. */
const downwards = (folder, at) => ({
  name: `registry/${folder}-imports-downwards`,
  severity: 'error',
  from: { path: `^src/registry/${folder}/` },
  to: { path: '^src/registry/', pathNot: `^src/registry/(${REGISTRY_FOLDERS.slice(0, at + 1).join('|')})/` },
})

module.exports = {
  forbidden: [
    { name: 'no-cycles', severity: 'error', from: {}, to: { circular: true } },
    only('base', [
      '^(node:)?(async_hooks|crypto|events|fs|https?|http2|net|os|perf_hooks|timers|timers/promises|util|worker_threads)$',
      '^node_modules/denque/',
    ]),
    only('core', []),
    only('wire', ['^src/core/', '^node_modules/@bufbuild/protobuf/', '^(node:)?crypto$']),
    only('tracker', [
      '^src/core/',
      '^src/wire/',
      '^(node:)?(events|net|child_process|v8|worker_threads)$',
      '^node_modules/p-limit/',
    ]),
    only('registry/health', ['^(node:)?(events|https?|net|tls)$']),
    only(
      'registry',
      [
        '^src/core/',
        '^src/tracker/',
        '^(node:)?(async_hooks|diagnostics_channel|events|http|http2|net|tls|util)$',
        '^node_modules/(@types/)?semver/',
      ],
      'health',
    ),
    ...REGISTRY_FOLDERS.map(downwards),
    only('transports', [
      '^src/core/',
      '^src/tracker/ports\\.ts$',
      '^node_modules/',
      '^(node:)?(fs|net|dns|os|path|crypto|events|stream/consumers|timers|tls|worker_threads)(/promises)?$',
    ]),
    only('metrics/opentelemetry', [
      '^src/metrics/(definitions|naming|reading|samples)\\.ts$',
      '^src/calls/http/tracing\\.ts$',
      '^src/tracker/tracker\\.ts$',
      REGISTRY_API,
      '^node_modules/@opentelemetry/api/',
    ]),
    only(
      'metrics',
      [
        REGISTRY_API,
        '^src/registry/(balance/hash|definition/instance)\\.ts$',
        '^src/calls/proxy/proxy\\.ts$',
        '^src/registry/health/types\\.ts$',
        '^src/tracker/(tracker|types|diagnostics/diagnostics|sync/sync-counts)\\.ts$',
        '^node_modules/prom-client/',
        '^(node:)?events$',
      ],
      'opentelemetry',
    ),
    only('questions', [REGISTRY_API, '^src/tracker/tracker\\.ts$']),
    only('console', [
      REGISTRY_API,
      '^src/questions/',
      '^src/registry/(diagnostics|forwarded-events|operations/doctor/surveys)\\.ts$',
      '^src/tracker/(tracker|types|log/logger)\\.ts$',
      '^src/metrics/collect\\.ts$',
      '^node_modules/(acorn|fast-string-width|prom-client)/',
      '^(node:)?(async_hooks|console|crypto|events|fs/promises|fs|module|net|os|path|readline|repl|stream|string_decoder|util|vm|worker_threads)$',
    ]),
    only('node/settings', [
      '^src/node/(create-options|profiles)\\.ts$',
      '^node_modules/@humanwhocodes/momoa/',
      '^(node:)?(fs|tty|util)$',
    ]),
    only('presence', [
      '^node_modules/(denque|partysocket|(@types/)?phoenix)/',
      '^src/core/(frame|json)\\.ts$',
      '^src/tracker/(arguments|knowledge/reasons|local-node|ports|tracker|types|trust/entry-kinds|monitors/(follow|listeners|monitor|monitor-of|monitor-state))\\.ts$',
      '^(node:)?(crypto|events|util)$',
    ]),
    only('pubsub', [
      '^node_modules/(denque|socket\\.io-adapter)/',
      '^src/core/(copy-json|frame|json|knowledge/state|name|scale)\\.ts$',
      '^src/wire/(check|limits|pubsub-message)\\.ts$',
      '^src/tracker/(arguments|local-node|ports|pubsub-port|tracker|types|log/repeated-warnings|membership/node-entry|monitors/(follow|listeners|monitor|monitor-of|monitor-state))\\.ts$',
      '^src/optional-packages/',
      '^(node:)?util/types$',
    ]),
    only('optional-packages', [
      '^node_modules/(@grpc/grpc-js|@opentelemetry/api|prom-client|socket\\.io-adapter|undici)/',
    ]),
    only('cli', [
      '^src/node/settings/',
      REGISTRY_API,
      '^src/registry/observers/log-position\\.ts$',
      '^src/(console|questions)/',
      '^src/http/(options|server)\\.ts$',
      '^src/(calls/proxy/(proxy|options|route-table)|docker/registrar|metrics/proxy)\\.ts$',
      '^src/node/(create|create-options)\\.ts$',
      '^(node:)?timers/promises$',
      '^node_modules/(commander|eventsource-parser)/',
      '^(node:)?(events|https?|fs/promises|path)$',
    ]),
    only('calls/http', [
      REGISTRY_API,
      '^src/tracker/ports\\.ts$',
      '^src/registry/(balance/balancer|definition/definition|lookup/(query|selector)|versions/generation-cache)\\.ts$',
      '^src/optional-packages/',
      '^node_modules/(denque|undici)/',
      '^(node:)?(buffer|crypto|async_hooks|diagnostics_channel|http2|net|stream|stream/web|util|zlib)$',
    ]),
    only('service', [
      REGISTRY_API,
      '^src/(node/(create|create-options)|core/json|registry/health/(types|describe-failure)|console/server/console)\\.ts$',
      '^src/registry/(definition/(definition|local-addresses)|registration/(handle|observation|drain-options|grpc-server|server-address)|lifecycle/(lifecycle|options))\\.ts$',
      '^src/tracker/(log/logger|monitors/follow)\\.ts$',
      '^src/(calls/http|node/settings|optional-packages)/',
      '^(node:)?(child_process|crypto|dns/promises|events|http|net|os|path|util)$',
    ]),
    only('calls/proxy', [
      REGISTRY_API,
      '^src/registry/(lookup/query|balance/balancer)\\.ts$',
      '^src/tracker/log/logger\\.ts$',
      '^src/calls/http/',
      '^src/http/responses/(problem|response)\\.ts$',
      '^node_modules/undici/',
      '^(node:)?(events|http|net|stream)$',
    ]),
    only('calls/grpc', [
      REGISTRY_API,
      '^src/registry/(lookup/query|balance/balancer)\\.ts$',
      '^src/questions/parameters\\.ts$',
      '^src/http/(requests/query-string|routes/router)\\.ts$',
      '^node_modules/@grpc/grpc-js/',
    ]),
    only('docker', [
      REGISTRY_API,
      '^src/registry/(definition/(definition|bridges|local-addresses)|registration/handle)\\.ts$',
      '^src/registry/health/(types|probes/(http|tcp))\\.ts$',
      '^src/tracker/monitors/monitor\\.ts$',
      '^src/node/settings/bounded-file\\.ts$',
      '^(node:)?(events|fs|https?|net|os|path|stream/consumers|timers/promises|util)$',
    ]),
    only('http', [
      '^src/questions/',
      '^src/registry/balance/lever-shares\\.ts$',
      REGISTRY_API,
      '^src/registry/(diagnostics|forwarded-events|lookup/query|definition/definition|registration/(drain-options|handle))\\.ts$',
      '^src/tracker/(ports|types|monitors/monitor)\\.ts$',
      '^node_modules/@humanwhocodes/momoa/',
      '^(node:)?(buffer|crypto|http|net|timers/promises|util)$',
    ]),
    // It runs in a browser: of the rest it knows only types, and a few pure functions.
    only('page', [
      '^src/base/passwords\\.ts$',
      '^src/registry/(api/(types|lookups|levers|events|obedience|describe-member)|operations/(doctor|journal)/types)\\.ts$',
      '^src/tracker/(ports|types|diagnostics/diagnostics)\\.ts$',
      '^src/http/streams/status\\.ts$',
      '^node_modules/(preact|eventsource-parser)/',
    ]),
    {
      name: 'only-these-use-the-internals-of-a-tracker',
      severity: 'error',
      from: { path: '^src/', pathNot: USERS_OF_INTERNALS },
      to: { path: INTERNALS },
    },
    {
      name: 'presence/browser-imports-nothing-of-node',
      severity: 'error',
      from: { path: '^src/presence/browser/' },
      to: {
        pathNot: ['^src/presence/browser/', '^node_modules/(partysocket|(@types/)?phoenix)/'],
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'nobody-imports-what-runs-in-a-browser',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/page/' },
      to: { path: '^src/page/' },
    },
    {
      name: 'nobody-imports-a-face',
      severity: 'error',
      from: { path: '^src/', pathNot: `^src/(${FACES}|optional-packages|testing)/` },
      to: { path: FACES_AND_PACKAGES },
    },
    {
      name: 'testing-imports-only-types-of-a-face',
      severity: 'error',
      from: { path: '^src/testing/' },
      to: { path: FACES_AND_PACKAGES, dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'only-the-libp2p-transport-imports-libp2p',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/transports/libp2p/' },
      to: { path: '^node_modules/(libp2p|@libp2p|@chainsafe|@multiformats|uint8arrays)/' },
    },
    {
      name: 'nobody-imports-the-public-list',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: `^src/((transports/libp2p|testing|${FACES})/)?index\\.ts$` },
    },
    {
      name: 'src-stands-alone',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|examples|bench)/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'types', 'node'] },
  },
}
