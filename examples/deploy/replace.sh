#!/usr/bin/env bash
# replace.sh SERVICE…
#
# Starts new containers of each service, and stops the old ones when the new ones are ready.
# `docker compose up` would stop the old ones first, and calls would fail.
set -euo pipefail
cd "$(dirname "$0")"

for service in "$@"; do
  read -ra old <<<"$(docker compose ps --quiet "$service" | xargs)"
  if ((${#old[@]} == 0)); then
    echo "No container of $service runs. Start it with: docker compose up --wait" >&2
    exit 1
  fi
  if ! docker compose up --wait --no-recreate --scale "$service=$((2 * ${#old[@]}))" "$service"; then
    # If the new containers stayed, those of the next attempt could join them in place of the cluster.
    for id in $(docker compose ps --all --quiet "$service"); do
      [[ " ${old[*]} " == *" $id "* ]] || { docker logs --tail 20 "$id"; docker stop "$id"; docker rm "$id"; }
    done
    echo "The new containers of $service did not become ready. The old ones keep running." >&2
    exit 1
  fi
  # A container that got no call is ready too, and warns that it is untested.
  for id in $(docker compose ps --quiet "$service"); do
    [[ " ${old[*]} " == *" $id "* ]] || docker logs "$id" 2>&1 | grep untested >&2 || true
  done
  docker stop "${old[@]}"
  docker rm "${old[@]}"
done
