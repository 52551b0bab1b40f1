#!/usr/bin/env bash
# A service written in shell. It registers over HTTP with a rollcall node on the same machine, and renews its lease while it
# runs:
#
#   export ROLLCALL_TOKEN=$(openssl rand -hex 16)
#   npx rollcall agent --join 10.0.0.1:7400 --listen 0.0.0.0:7400 --secret-file /etc/rollcall/secret &
#   examples/sidecar.sh
#
# Set ADDRESS to the host and port at which callers reach the service.
#
# On SIGTERM or SIGINT it removes its registration. If it is killed, its lease expires.
set -euo pipefail

url=${ROLLCALL_URL:-http://127.0.0.1:7780}/v1/registrations/clock-$$
lease_ms=${LEASE_MS:-3000}

# Passes the token through a pipe, because every user of the machine can see the arguments of a process.
request() {
  curl --silent --show-error --fail --output /dev/null --max-time 5 \
    --config <(printf 'header = "Authorization: Bearer %s"\n' "$ROLLCALL_TOKEN") \
    --header 'Content-Type: application/json' "$@"
}

register() {
  request --request PUT --data @- "$url" <<JSON
{ "name": "Clock", "version": "1.0.0", "address": "${ADDRESS:-127.0.0.1:3700}", "metadata": { "pid": $$ }, "leaseMs": $lease_ms }
JSON
}

# Registers again if the node does not know the lease, for example after a restart of the node.
renew() { request --request POST "$url/renew" 2>/dev/null || register; }

trap 'request --request DELETE "$url"; exit 0' TERM INT

register
echo "registered as clock-$$"
while :; do
  # Renews three times per lease. `sleep` runs in the background, so that a signal is handled immediately.
  sleep "$(printf '%d.%03d' $((lease_ms / 3000)) $((lease_ms / 3 % 1000)))" &
  wait $!
  renew || echo "the node does not answer; trying again" >&2
done
