/** Definition of one metric. */
export interface MetricKind {
  readonly type: 'gauge' | 'counter'
  readonly help: string
  readonly labels: readonly string[]
}

/** All metrics by name, without the prefix. Only the label `service` has an open set of values: `maxServices` limits it. */
export const METRICS = {
  services: { type: 'gauge', help: 'Services with at least one visible instance.', labels: [] },
  instances: { type: 'gauge', help: 'Visible instances.', labels: ['service', 'state'] },
  service_unavailable_seconds: {
    type: 'gauge',
    help: 'How long a service has had no ready instance. A service without any instance counts for an hour.',
    labels: ['service'],
  },
  levers: { type: 'gauge', help: 'Levers in force on this node.', labels: ['kind'] },
  outliers: {
    type: 'gauge',
    help: 'Instances that this process avoids because calls to them failed.',
    labels: [],
  },
  registrations: { type: 'gauge', help: 'Registrations of this process.', labels: [] },
  entries: {
    type: 'gauge',
    help: 'Visible entries, including services and levers: those of this node (own), and those of other nodes (remote).',
    labels: ['kind'],
  },
  topics: { type: 'gauge', help: 'Topics of the application with at least one visible entry.', labels: [] },
  limit_usage_ratio: {
    type: 'gauge',
    help: 'Share of a limit that is in use: entries, writes, own_bytes, replica_bytes or nodes. The node warns at 0.8.',
    labels: ['limit'],
  },
  nodes: { type: 'gauge', help: 'Known nodes, including this one.', labels: ['status'] },
  nodes_suspected: {
    type: 'gauge',
    help: 'Suspected nodes. Lookups prefer instances on other nodes.',
    labels: ['reason'],
  },
  membership_digest: {
    type: 'gauge',
    help: 'A hash of the nodes that are up here. Nodes with different values disagree on who is in the cluster.',
    labels: [],
  },
  nodes_behind: { type: 'gauge', help: 'Other nodes whose latest writes are missing here.', labels: [] },
  writes_missing: { type: 'gauge', help: 'Writes of other nodes that are missing here.', labels: [] },
  convergence_lag_seconds: {
    type: 'gauge',
    help: 'Age of the oldest known write that this node has not received yet.',
    labels: [],
  },
  neighbours: { type: 'gauge', help: 'Nodes with a direct connection to this one.', labels: [] },
  longest_silence_seconds: {
    type: 'gauge',
    help: 'Longest time since a node that is up was last heard.',
    labels: [],
  },
  degraded: {
    type: 'gauge',
    help: '1 while all data about other nodes may be old, otherwise 0.',
    labels: ['reason'],
  },
  awareness: {
    type: 'gauge',
    help: 'Local health score, 0 (healthy) to 8. High: this node or its peers are slow, so it waits longer for answers.',
    labels: [],
  },
  tick_lateness_seconds: {
    type: 'gauge',
    help: 'Longest delay of the last 64 timer ticks. High: the event loop was blocked.',
    labels: [],
  },
  dials_failing: { type: 'gauge', help: 'Nodes and addresses that this node cannot connect to.', labels: [] },
  instance_ups_total: { type: 'counter', help: 'Instances that appeared.', labels: [] },
  instance_downs_total: { type: 'counter', help: 'Instances that disappeared.', labels: ['reason'] },
  instance_changes_total: { type: 'counter', help: 'Updates of instances.', labels: [] },
  probe_runs_total: {
    type: 'counter',
    help: 'Health probe runs in this process.',
    labels: ['service', 'probe', 'result'],
  },
  calls_total: {
    type: 'counter',
    help: 'Calls of this process to instances, by the result that the caller reported.',
    labels: ['service', 'result'],
  },
  server_errors_total: {
    type: 'counter',
    help: 'Answers of instances to this process with a status from 500 to 599, or its equivalent in gRPC.',
    labels: ['service'],
  },
  resolver_age_seconds: {
    type: 'gauge',
    help: 'Age of the oldest answer that a cached resolver gave in the last one to two minutes.',
    labels: [],
  },
  resolver_stale_answers_total: {
    type: 'counter',
    help: 'Answers of cached resolvers that contained an instance that was gone.',
    labels: [],
  },
  stale_services_total: {
    type: 'counter',
    help: 'Times that lookups of a service started to return stale instances.',
    labels: [],
  },
  lookups_total: {
    type: 'counter',
    help: 'Lookups, including those of selectors and waits.',
    labels: ['result'],
  },
  watch_readers: { type: 'gauge', help: 'Active subscriptions to watches.', labels: [] },
  watch_lag_seconds: {
    type: 'gauge',
    help: 'How long the slowest reader has had an unread snapshot.',
    labels: [],
  },
  watch_snapshots_total: {
    type: 'counter',
    help: 'Snapshots delivered to subscriptions.',
    labels: [],
  },
  watch_coalesced_total: {
    type: 'counter',
    help: 'Changes that a slow subscription received together with a later change.',
    labels: [],
  },
  node_ups_total: { type: 'counter', help: 'Times that a node came up.', labels: [] },
  node_downs_total: { type: 'counter', help: 'Times that a node went down.', labels: ['reason'] },
  node_purges_total: { type: 'counter', help: 'Down nodes that were purged.', labels: [] },
  node_suspicions_total: {
    type: 'counter',
    help: 'Times that a node became suspected.',
    labels: ['reason'],
  },
  name_conflicts_total: {
    type: 'counter',
    help: 'Times that two nodes were found to use the same name.',
    labels: [],
  },
  problems_total: {
    type: 'counter',
    help: 'Problems with peers, seeds or the state file.',
    labels: ['code'],
  },
  beats_total: { type: 'counter', help: 'Broadcasts sent by this node, including heartbeats.', labels: [] },
  gossip_messages_total: {
    type: 'counter',
    help: 'Gossip messages: beats and hints.',
    labels: ['direction'],
  },
  gossip_bytes_total: {
    type: 'counter',
    help: 'Bytes of gossip messages, without transport overhead.',
    labels: ['direction'],
  },
  sync_messages_total: { type: 'counter', help: 'Sync messages.', labels: ['direction'] },
  sync_bytes_total: {
    type: 'counter',
    help: 'Bytes of sync messages, without transport overhead.',
    labels: ['direction'],
  },
  gaps_total: {
    type: 'counter',
    help: 'Received frames that could not be applied, because earlier writes were missing.',
    labels: [],
  },
  syncs_total: { type: 'counter', help: 'Syncs started.', labels: ['cause'] },
  sync_failures_total: { type: 'counter', help: 'Syncs that failed.', labels: ['cause'] },
  sync_frames_received_total: { type: 'counter', help: 'Frames received in syncs.', labels: ['cause'] },
  rejected_messages_total: {
    type: 'counter',
    help: 'Messages from peers that were rejected.',
    labels: ['code'],
  },
  unauthorized_services_total: {
    type: 'counter',
    help: 'Writes of services by peers that the option authorize refused.',
    labels: [],
  },
  disallowed_total: {
    type: 'counter',
    help: 'Times that this node heard of a node that the option allow does not list.',
    labels: [],
  },
  rejected_levers_total: {
    type: 'counter',
    help: 'Levers of peers that were invalid, or did not come from an administrator.',
    labels: [],
  },
  rejected_services_total: {
    type: 'counter',
    help: 'Entries from peers that are not valid services.',
    labels: [],
  },
  pubsub_sent_total: { type: 'counter', help: 'Messages that this node published.', labels: [] },
  pubsub_received_total: { type: 'counter', help: 'Published messages that reached this node.', labels: [] },
  pubsub_lost_total: {
    type: 'counter',
    help: 'Published messages that this node knows it missed.',
    labels: [],
  },
  pubsub_dropped_total: { type: 'counter', help: 'Published messages that this node gave up.', labels: [] },
  pubsub_gaps_total: { type: 'counter', help: 'Events gap of pubsubs.', labels: [] },
} as const satisfies Record<string, MetricKind>

export type MetricName = keyof typeof METRICS

/** The keys of `METRICS`. */
export const METRIC_NAMES = Object.keys(METRICS) as MetricName[]

/** The metrics of a proxy. */
export const PROXY_METRICS = {
  proxy_requests_total: {
    type: 'counter',
    labels: ['route', 'status'],
    help: 'Requests that have ended. The route is empty if none matched. The status is none if the client left before it got one.',
  },
  proxy_request_duration_seconds: {
    type: 'histogram',
    labels: ['route'],
    help: 'Time from the headers of a request to the end of its response.',
  },
} as const
