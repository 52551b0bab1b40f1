import { hidePasswords } from './passwords.ts'
import { isError } from './realms.ts'
import { keyOfAllVersions, shareClass } from './copies.ts'

/** Every error code and its meaning. Codes are stable between major versions; messages are not. */
export const ERROR_CODES = {
  ROLLCALL_INVALID_OPTION:
    'An option is unknown, has the wrong type or range, or conflicts with another option.',
  ROLLCALL_INVALID_ARGUMENT: 'An argument has the wrong type or range.',
  ROLLCALL_INVALID_META:
    'A meta contains a value that JSON cannot represent, or metadata does not fit its schema.',
  ROLLCALL_INVALID_VERSION: 'A version is not a semantic version (major.minor.patch).',
  ROLLCALL_INVALID_REQUIREMENT: 'A version requirement has a syntax error.',
  ROLLCALL_INVALID_ADDRESS: 'An address has a syntax error or a type that is not supported here.',
  ROLLCALL_LIMIT_EXCEEDED: 'A size or a count exceeds its limit.',
  ROLLCALL_DRAIN_CUT_SHORT:
    'Another handler of the signal closed the server or exited during the drain. A warning, never thrown.',
  ROLLCALL_LIMIT_NEAR: 'Four fifths of a limit are in use. Reported by an event, never thrown.',
  ROLLCALL_ALREADY_TRACKED: 'The monitor already tracks this topic and key.',
  ROLLCALL_NOT_TRACKED: 'The monitor does not track this topic and key.',
  ROLLCALL_MONITOR_CLOSED: 'The monitor or the registration has ended.',
  ROLLCALL_CLOSED: 'The node is closed or closing.',
  ROLLCALL_NOT_OWNER: 'This process cannot hold the key, or must release it. Callers should try again.',
  ROLLCALL_WAIT_TIMEOUT: 'No matching instance appeared in time.',
  ROLLCALL_JOIN_TIMEOUT: 'No other node was up within joinTimeoutMs. The node has closed.',
  ROLLCALL_JOIN_FAILED:
    'A function in the option join threw, did not answer in time, or returned no valid address. Reported by an event. The node calls it again.',
  ROLLCALL_DNS_FAILED: 'DNS has not answered for a name in join for 8 s. Reported by an event.',
  ROLLCALL_START_FAILED: 'The node could not start, perhaps because its port is in use.',
  ROLLCALL_STACK_MISMATCH: 'The libp2p node consists of packages whose versions do not work together.',
  ROLLCALL_STACK_LIMITS:
    'Your own libp2p node lacks limits against malicious members. Reported by an event, never thrown.',
  ROLLCALL_IDENTITY_FILE: 'The identity file cannot be read or written, or its content is invalid.',
  ROLLCALL_STATE_FILE:
    'The state file cannot be read or written, or its content is invalid. Reported by an event, never thrown. The node works without the file.',
  ROLLCALL_IDENTITY_CONFLICT:
    'Another running process has the same identity, so this node closes. If it only finds that process through join, an event reports it instead.',
  ROLLCALL_PEER_UNREACHABLE:
    'A peer does not answer. Reported by an event. The node keeps trying to connect.',
  ROLLCALL_PEER_REFUSED:
    'The process at an address is not a member of this cluster, or refuses this node. Reported by an event, never thrown.',
  ROLLCALL_LOOPBACK_ONLY:
    'Nodes on other hosts cannot connect to this node, because it listens only on loopback. Reported by an event, never thrown.',
  ROLLCALL_FRAME_INVALID: 'A peer sent an invalid message. Reported by an event, never thrown.',
  ROLLCALL_FRAME_LIMIT: 'A peer sent a message that exceeds a limit. Reported by an event, never thrown.',
  ROLLCALL_MESSAGE_UNKNOWN:
    'A peer sent a kind of message that this version does not know. Reported by an event, never thrown.',
  ROLLCALL_PROTOCOL_MISMATCH:
    'A peer speaks only other versions of the protocol. Reported by an event, never thrown.',
  ROLLCALL_SYNC_FAILED:
    'A sync with a peer failed. Reported by an event, never thrown. The node tries again.',
  ROLLCALL_SERVICE_INVALID:
    'A peer registered a service with invalid fields. Reported by an event, never thrown.',
  ROLLCALL_SERVICE_UNAUTHORIZED:
    'The option authorize refuses a service of a peer, so it is hidden. Reported by an event, never thrown.',
  ROLLCALL_LEVER_FORBIDDEN:
    'The option administrators does not list the node that pulls or releases a lever. For a peer it is reported by an event.',
  ROLLCALL_LEVER_INVALID:
    'An administrator sent a lever with invalid fields. Reported by an event, never thrown.',
  ROLLCALL_LEVER_UNCONFIRMED:
    'An administrator did not confirm that its lever is in force. Reported by an event, never thrown.',
  ROLLCALL_LEVER_UNKNOWN: 'No lever with this id is in force.',
  ROLLCALL_CALL_NOSERVICE: 'A call found no instance of its service.',
  ROLLCALL_CALL_NOVERSION: 'A call found instances, but none has a matching version.',
  ROLLCALL_CALL_NOFUNCTION: 'A call found instances with a matching version, but none offers the function.',
  ROLLCALL_CALL_NOINSTANCE:
    'A call found instances with a matching version, but none is ready and matches the filters.',
  ROLLCALL_CALL_TIMEOUT: 'A call has reached its deadline, or its last attempt got no response in time.',
  ROLLCALL_CALL_FAILED: 'The last attempt of a call got no connection, or its connection broke.',
  ROLLCALL_FETCH_UNSUPPORTED:
    'The option fetch ignores the option dispatcher, or the global fetch or dispatcher leads back to rollcall in a loop.',
  ROLLCALL_PROXY_NO_ROUTE: 'Proxy: no route has this host and path.',
  ROLLCALL_PROXY_REQUEST: 'Proxy: the request is invalid, too long or too slow.',
  ROLLCALL_DOCKER_ENGINE:
    'The container engine cannot be reached, or gave an invalid answer. Reported by an event, never thrown. The registrar keeps trying.',
  ROLLCALL_DOCKER_LABEL:
    'The labels of a container describe no valid service. Reported by an event, never thrown.',
  ROLLCALL_PRESENCE_FETCH:
    'The option fetch of a presence threw, did not answer in time, or returned an invalid result. Subscribers get the change without its data.',
  ROLLCALL_PRESENCE_SHOW:
    'The option show of a presence threw, or returned an invalid result. Subscribers get the meta without its fields.',
  ROLLCALL_PUBSUB_UNREACHABLE:
    'Two members of a pubsub are up, but cannot connect in either direction, so no message passes between them. Reported by an event, never thrown.',
  ROLLCALL_LAST_SEEN_SCHEMA:
    'The table of last seen does not exist, or lacks a column. The message has the SQL to run. The writer keeps trying. Also reported if the table changes a key.',
  ROLLCALL_LAST_SEEN_QUERY:
    'A query on the table of last seen failed. The cause is the error of the database. The writer keeps trying.',
  ROLLCALL_LAST_SEEN_LOST:
    'The database rejected rows of last seen, or events were still unsaved at the stop. Reported by an event, never thrown.',
  ROLLCALL_LAST_SEEN_SHARED:
    'Another cluster writes the same table of last seen, so comparisons set nobody offline. Reported by an event, never thrown.',
  ROLLCALL_PACKAGE_ABSENT: 'A sub-path or a command needs a package that is not installed.',
  ROLLCALL_PACKAGE_MISMATCH:
    'An installed package cannot run on this Node, or lacks an API that rollcall needs.',
  ROLLCALL_CONSOLE_UNSUPPORTED: 'On Windows, a console needs a user with a profile, which holds its secret.',
  ROLLCALL_CONSOLE_PATH:
    'A console socket cannot use this path: it is too long, its folder does not exist, or another kind of file is there.',
  ROLLCALL_CONSOLE_UNTRUSTED: 'Other users can change the console socket or its folder.',
  ROLLCALL_CONSOLE_IN_USE: 'Another console already listens at this path.',
  ROLLCALL_CONSOLE_ABSENT: 'No console listens at this path.',
  ROLLCALL_CONSOLE_PROTOCOL: 'The process at this path is not a rollcall console, or has another version.',
  ROLLCALL_CONSOLE_ENDED: 'The process ended or closed its console before the result was complete.',
  ROLLCALL_CONSOLE_TIMEOUT: 'The process does not answer on its console: it hangs or is stopped.',
  ROLLCALL_CONSOLE_FAILED:
    'A console command failed because of an unexpected error in the process that ran it.',
  ROLLCALL_URL_NO_ROUTE: 'The command cannot run over HTTP, so it does not take --url.',
  ROLLCALL_URL_UNREACHABLE: 'The command got no connection to the URL.',
  ROLLCALL_URL_TIMEOUT: 'The node at the URL did not answer the command in time.',
  ROLLCALL_URL_PROTOCOL: 'The server at the URL is not the HTTP API of rollcall.',
  ROLLCALL_URL_ENDED: 'The node at the URL ended, or the connection broke, before the result was complete.',
  ROLLCALL_CONFIG_FILE: 'A file with options, a secret or a token cannot be read, or its content is invalid.',
  ROLLCALL_METRICS_ABSENT: 'The process has no package prom-client. Install it there to use metrics.',
  ROLLCALL_HTTP_NOT_FOUND: 'HTTP: this path or id does not exist.',
  ROLLCALL_HTTP_METHOD: 'HTTP: the path does not support this method.',
  ROLLCALL_HTTP_UNAUTHORIZED: 'HTTP: the bearer token is missing or wrong.',
  ROLLCALL_HTTP_FORBIDDEN:
    'HTTP: the token does not permit this request, writes are disabled, or the Host header is not allowed.',
  ROLLCALL_HTTP_BODY: 'HTTP: the body is too long, has the wrong content type, or is invalid.',
  ROLLCALL_HTTP_RATE: 'HTTP: too many requests came from one address.',
  ROLLCALL_HTTP_BUSY:
    'HTTP: too many streams or registrations are open, or a feed is read while the node joins.',
  ROLLCALL_HTTP_CONFLICT: 'HTTP: another registration has this id.',
  ROLLCALL_HTTP_METRICS: 'HTTP: a metric of the program cannot be read. A warning of the process says why.',
  ROLLCALL_HTTP_FAILED:
    'HTTP: an unexpected error in rollcall. The process also throws it as an uncaught exception.',
} as const

export type RollcallErrorCode = keyof typeof ERROR_CODES

/** The only error class of this package. Use `code` in programs; the message is for people. */
export class RollcallError extends Error {
  static {
    shareClass(this, keyOfAllVersions('RollcallError'))
  }

  override readonly name = 'RollcallError'
  readonly code: RollcallErrorCode

  constructor(code: RollcallErrorCode, message: string = ERROR_CODES[code], options?: ErrorOptions) {
    super(typeof message === 'string' ? hidePasswords(message) : message, options)
    this.code = code
  }
}

/** Returns an error as it is, and wraps any other thrown value. */
export const toError = (reason: unknown): Error => (isError(reason) ? reason : new Error(String(reason)))
