import { expect, test } from 'vitest'
import { readPages, type Page } from './pages.ts'

/** For all pages under `docs` together. It is less than the sum of their budgets, so not every page can grow. */
const MANUAL_BUDGET = 50_000

/**
 * The most words of each page. Before you raise one, cut what the page repeats, and move rare cases into doc comments. Do not
 * save words by making sentences denser.
 */
const BUDGETS: Readonly<Record<string, number>> = {
  'README.md': 1_850,
  'docs/calling.md': 2_100,
  'docs/coming-from.md': 950,
  'docs/command.md': 1_250,
  'docs/compose.md': 400,
  'docs/deployment.md': 1_200,
  'docs/docker.md': 750,
  'docs/failures.md': 1_550,
  'docs/finding.md': 1_150,
  'docs/frameworks.md': 1_500,
  'docs/getting-started.md': 900,
  'docs/http.md': 650,
  'docs/index.md': 200,
  'docs/keys.md': 1_100,
  'docs/kubernetes.md': 450,
  'docs/last-seen.md': 1_050,
  'docs/levers.md': 950,
  'docs/measurements.md': 3_500,
  'docs/monitoring.md': 1_450,
  'docs/offering.md': 1_250,
  'docs/other-tools.md': 550,
  'docs/presence-browser.md': 750,
  'docs/presence.md': 1_650,
  'docs/proxy.md': 750,
  'docs/pubsub.md': 1_050,
  'docs/rollouts.md': 1_050,
  'docs/security.md': 1_300,
  'docs/sizing.md': 750,
  'docs/stopping.md': 1_000,
  'docs/systemd.md': 350,
  'docs/testing.md': 1_150,
  'docs/tracker.md': 1_050,
  'docs/troubleshooting.md': 1_250,
  'docs/upgrading.md': 250,
  'docs/workers.md': 550,
  'docs/reference/command.md': 1_150,
  'docs/reference/errors.md': 2_000,
  'docs/reference/events.md': 1_100,
  'docs/reference/exports.md': 200,
  'docs/reference/http.md': 1_050,
  'docs/reference/libp2p.md': 300,
  'docs/reference/metrics.md': 1_150,
  'docs/reference/options.md': 3_900,
  'docs/reference/protocol.md': 100,
  'docs/runbooks/bad-rollout.md': 350,
  'docs/runbooks/disk-full.md': 200,
  'docs/runbooks/draining-stuck.md': 200,
  'docs/runbooks/flapping-node.md': 250,
  'docs/runbooks/index.md': 250,
  'docs/runbooks/lost-messages.md': 200,
  'docs/runbooks/overload.md': 250,
  'docs/runbooks/probes-failing.md': 200,
  'docs/runbooks/secret-or-identity.md': 350,
  'docs/runbooks/split-brain.md': 250,
  'docs/runbooks/zero-endpoints.md': 250,
  'docs/runbooks/zone-unreachable.md': 250,
  'docs/decisions/0001-one-writer-per-entry.md': 250,
  'docs/decisions/0002-refused-dial-as-proof.md': 350,
  'docs/decisions/0003-no-quorum-no-leader.md': 250,
  'docs/decisions/0004-own-http-router.md': 200,
  'docs/decisions/0005-protobuf.md': 200,
  'docs/decisions/0006-version-requirements.md': 250,
  'docs/decisions/0007-state-file.md': 250,
  'docs/decisions/0008-simulation.md': 250,
  'docs/decisions/0009-few-connections.md': 450,
  'docs/decisions/0010-proxy-on-undici.md': 200,
  'docs/decisions/0011-page-on-preact.md': 350,
  'docs/decisions/0012-inlined-libp2p.md': 350,
  'docs/decisions/0013-ages.md': 400,
  'docs/decisions/0014-sockets-for-messages.md': 250,
  'docs/decisions/0015-overload-never-throws.md': 100,
  'docs/decisions/0016-length-of-a-stop.md': 100,
  'docs/decisions/index.md': 200,
}

const pages = readPages()

/** Counts as `wc -w` does, so with code and tables. */
const wordsOf = ({ text }: Page): number => text.match(/\S+/g)?.length ?? 0

test('each page has a budget, and each budget a page', () => {
  expect(pages.map(({ path }) => path).sort()).toEqual(Object.keys(BUDGETS).sort())
})

test('each page keeps its budget', () => {
  const tooLong = pages.filter((page) => wordsOf(page) > (BUDGETS[page.path] ?? 0))
  expect(tooLong.map((page) => `${page.path}: ${wordsOf(page)} words`)).toEqual([])
})

test('the manual keeps its budget', () => {
  const manual = pages.filter(({ path }) => path.startsWith('docs/'))
  expect(manual.reduce((sum, page) => sum + wordsOf(page), 0)).toBeLessThanOrEqual(MANUAL_BUDGET)
})
