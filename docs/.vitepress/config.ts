import { defineConfig } from 'vitepress'
import { headingSlug } from '../../scripts/heading-slug.ts'
import { checkAnchors } from './check-anchors.ts'

/** `npm run docs` fails on dead links. VitePress checks the pages, and `checkAnchors` the anchors. */
export default defineConfig({
  title: 'rollcall',
  description: 'An embedded service registry and presence tracker for Node',
  lang: 'en',
  // Works at any path, also behind a reverse proxy that removes a prefix.
  base: process.env['DOCS_BASE'] ?? '/',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // The search index of the API pages is large, and loads only when somebody searches.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  markdown: { anchor: { slugify: headingSlug } },
  buildEnd: ({ outDir, site }) => checkAnchors(outDir, site.base),
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    nav: [
      { text: 'Guide', link: '/getting-started' },
      { text: 'Reference', link: '/reference/options' },
    ],
    sidebar: [
      {
        text: 'Start',
        items: [
          { text: 'Getting started', link: '/getting-started' },
          { text: 'Deployment', link: '/deployment' },
          { text: 'Rolling out a version', link: '/rollouts' },
          { text: 'Compose', link: '/compose' },
          { text: 'Kubernetes', link: '/kubernetes' },
          { text: 'systemd', link: '/systemd' },
          { text: 'pm2', link: '/workers' },
        ],
      },
      {
        text: 'Services',
        items: [
          { text: 'Offering', link: '/offering' },
          { text: 'Finding', link: '/finding' },
          { text: 'Calling', link: '/calling' },
          { text: 'Holding a key', link: '/keys' },
          { text: 'Stopping', link: '/stopping' },
          { text: 'Frameworks and runtimes', link: '/frameworks' },
          { text: 'Testing', link: '/testing' },
          { text: 'Coming from another registry', link: '/coming-from' },
        ],
      },
      {
        text: 'Who is online',
        items: [
          { text: 'Presence', link: '/presence' },
          { text: 'Presence in the browser', link: '/presence-browser' },
          { text: 'Last seen', link: '/last-seen' },
          { text: 'Messages between servers', link: '/pubsub' },
          { text: 'The tracker and its limits', link: '/tracker' },
        ],
      },
      {
        text: 'Other programs',
        items: [
          { text: 'The HTTP API', link: '/http' },
          { text: 'The reverse proxy', link: '/proxy' },
          { text: 'Containers', link: '/docker' },
          { text: 'Prometheus, Traefik and Envoy', link: '/other-tools' },
        ],
      },
      {
        text: 'Operations',
        items: [
          { text: 'Security', link: '/security' },
          { text: 'Sizing', link: '/sizing' },
          { text: 'Failures', link: '/failures' },
          { text: 'The command and the console', link: '/command' },
          { text: 'Monitoring', link: '/monitoring' },
          { text: 'Upgrading', link: '/upgrading' },
        ],
      },
      {
        text: 'Incidents',
        items: [
          { text: 'Troubleshooting', link: '/troubleshooting' },
          { text: 'Levers', link: '/levers' },
        ],
      },
      {
        text: 'Runbooks',
        collapsed: true,
        items: [
          { text: 'Overview', link: '/runbooks/' },
          { text: 'A zone is unreachable', link: '/runbooks/zone-unreachable' },
          { text: 'Probes fail everywhere', link: '/runbooks/probes-failing' },
          { text: 'A service has no endpoints', link: '/runbooks/zero-endpoints' },
          { text: 'A drain does not end', link: '/runbooks/draining-stuck' },
          { text: 'A secret or an identity is wrong', link: '/runbooks/secret-or-identity' },
          { text: 'A rollout is bad', link: '/runbooks/bad-rollout' },
          { text: 'A disk is full', link: '/runbooks/disk-full' },
          { text: 'A long split heals', link: '/runbooks/split-brain' },
          { text: 'A node comes and goes', link: '/runbooks/flapping-node' },
          { text: 'The cluster is overloaded', link: '/runbooks/overload' },
          { text: 'Messages are lost', link: '/runbooks/lost-messages' },
        ],
      },
      {
        text: 'Reference',
        items: [
          { text: 'API', link: '/reference/exports' },
          { text: 'Options and variables', link: '/reference/options' },
          { text: 'Events', link: '/reference/events' },
          { text: 'Errors and findings', link: '/reference/errors' },
          { text: 'Command', link: '/reference/command' },
          { text: 'HTTP', link: '/reference/http' },
          { text: 'Metrics', link: '/reference/metrics' },
          { text: 'Your own libp2p node', link: '/reference/libp2p' },
          { text: 'All exports', link: '/reference/api/' },
        ],
      },
      {
        text: 'Background',
        items: [
          { text: 'Measurements', link: '/measurements' },
          { text: 'Protocol', link: '/reference/protocol' },
          { text: 'Design decisions', link: '/decisions/' },
        ],
      },
    ],
  },
})
