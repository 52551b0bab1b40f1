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
  docker compose up --wait --no-recreate --scale "$service=$((2 * ${#old[@]}))" "$service"
  docker stop "${old[@]}"
  docker rm "${old[@]}"
done
