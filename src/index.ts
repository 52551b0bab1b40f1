export { createRegistry, createTracker } from './node/create.ts'
export type {
  CreateRegistryOptions,
  CreateTrackerOptions,
  NetworkOptions,
  ProfileOption,
  TrackerLogOption,
} from './node/create-options.ts'
export type { Entry, NodeId } from './core/frame.ts'
export type { Json, JsonInput, JsonObject } from './core/json.ts'
export { ERROR_CODES, RollcallError } from './base/errors.ts'
export type { RollcallErrorCode } from './base/errors.ts'
export type { Subscription } from './base/subscription.ts'
export { eventLoopProbe } from './registry/health/probes/event-loop.ts'
export type { EventLoopProbeOptions } from './registry/health/probes/event-loop.ts'
export { httpProbe } from './registry/health/probes/http.ts'
export type { HttpProbeOptions } from './registry/health/probes/http.ts'
export { tcpProbe } from './registry/health/probes/tcp.ts'
export type { TcpTarget } from './registry/health/probes/tcp.ts'
export type { Check, HealthOptions, ProbeOptions, ProbeRun } from './registry/health/types.ts'
export { PROFILES } from './node/profiles.ts'
export type { Profile, ProfileOptions } from './node/profiles.ts'
export type { CachedResolver, CachedResolverOptions } from './registry/lookup/cached-resolver.ts'
export type {
  HistoryOptions,
  JournalKind,
  JournalRecord,
  PastLookup,
  WhyOptions,
  UnavailableService,
} from './registry/operations/journal/types.ts'
export type { LookupOutcome } from './registry/lookup/lookup-counts.ts'
export { REGISTRY_DEFAULTS } from './registry/options.ts'
export type { RegistryBehaviour, RegistryOptions, ReloadOptions } from './registry/options.ts'
export type { DrainOptions } from './registry/registration/drain-options.ts'
export type { RegisterOptions } from './registry/registration/registrations.ts'
export type { RegistryDiagnostics } from './registry/diagnostics.ts'
export type { Registry } from './registry/registry.ts'
export type { RegistrationHandle, RenewOptions, SetStateOptions } from './registry/registration/handle.ts'
export type { WhenReadyOptions } from './registry/registration/observation.ts'
export type { ShutdownOptions } from './registry/lifecycle/options.ts'
export type { ServiceEvent } from './registry/subscription.ts'
export type { Compat } from './registry/versions/requirement.ts'
export { defineService } from './registry/definition/definition.ts'
export { INSTANCE_STATES } from './registry/api/types.ts'
export type {
  Authorize,
  CallOptions,
  FunctionOf,
  FunctionSpec,
  Instance,
  InstanceState,
  Logger,
  MetadataOf,
  MetadataSchema,
  RetryOptions,
  ServiceDefinition,
  ServicePatch,
  ServiceRef,
  ServiceSpec,
} from './registry/api/types.ts'
export type {
  Balance,
  CallOutcome,
  ExplainReason,
  Explanation,
  FilterOptions,
  LookupError,
  LookupHit,
  LookupMiss,
  LookupOptions,
  LookupResult,
  MetadataFilter,
  MetadataValue,
  PrereleasePolicy,
  ServicePick,
  ServiceSelector,
  StaleOptions,
  StalePolicy,
  VersionPolicy,
  WaitOptions,
} from './registry/api/lookups.ts'
export type {
  AuditAction,
  AuditEvent,
  DegradedReason,
  RegistryEvents,
  RejectedLever,
  RejectedService,
  ServiceDownReason,
} from './registry/api/events.ts'
export type {
  AddInstanceSpec,
  FreezeSpec,
  IgnoreProbeSpec,
  Lever,
  LeverAuthor,
  LeverEndReason,
  LeverKind,
  LeverMark,
  Levers,
  LeverScope,
  LeverSpec,
  LeverTerms,
  LimitRemovalSpec,
  OutOfServiceSpec,
  ShiftSpec,
} from './registry/api/levers.ts'
export type {
  Examination,
  ExaminedNode,
  ExamineOptions,
  Finding,
  FindingCode,
  NoAnswerReason,
  PubSubMember,
  PubSubStatus,
  Severity,
  UnansweredNode,
  View,
  ViewedCalls,
  ViewedHolds,
  ViewedLever,
  ViewedNode,
  ViewedOptions,
  ViewedPubSubs,
  ViewedService,
} from './registry/operations/doctor/types.ts'
export type { Hold, HoldOptions } from './registry/api/holds.ts'
export type { ServiceWatch, Since, Snapshot, WatchOptions } from './registry/api/watches.ts'
export { optionsFromEnv } from './node/settings/environment.ts'
export type { EnvOptions } from './node/settings/environment.ts'
export type {
  DialDiagnostics,
  HeadDiagnostics,
  NodeDiagnostics,
  SeedDiagnostics,
  SelfDiagnostics,
  PubSubDiagnostics,
  SyncDiagnostics,
  SyncFailureDiagnostics,
  TrackerDiagnostics,
  TrafficDiagnostics,
} from './tracker/diagnostics/diagnostics.ts'
export { Lease, Monitor } from './tracker/monitors/monitor.ts'
export type { LeaseOptions, MonitorOptions } from './tracker/monitors/monitor.ts'
export { TRACKER_DEFAULTS } from './tracker/options.ts'
export type { TrackerOptions } from './tracker/options.ts'
export type { Clock, Random, Timer } from './base/time/clock.ts'
export type {
  AccessFingerprints,
  AccessOptions,
  Channel,
  ChannelPurpose,
  DialState,
  Secret,
  SeedState,
  Transport,
  TransportEvents,
} from './tracker/ports.ts'
export type { SyncCause } from './tracker/sync/sync-counts.ts'
export type { MetaUpdate, Tracker } from './tracker/tracker.ts'
export type {
  AnyTopics,
  Diff,
  DownReason,
  EntryUpdate,
  MetaOf,
  NodeInfo,
  Suspicion,
  SuspicionReason,
  TrackerEvents,
} from './tracker/types.ts'
export type { TopicChange, TopicWatch, TopicWatchOptions } from './tracker/watch/types.ts'
export type { JoinFunction } from './transports/libp2p/options.ts'
export { MESH_DEFAULTS, NODE_DEFAULTS } from './transports/libp2p/options.ts'
export type { Libp2pTransportOptions, MeshOptions } from './transports/libp2p/options.ts'
