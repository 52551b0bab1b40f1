#!/usr/bin/env bash
# engine.sh FOLDER COMMAND…
#
# Runs a command beside a container engine of its own, which has an image "busybox" and needs no internet. The engine has its
# own network, mounts and processes. So it changes nothing on this machine, and all of it ends with the command.
#
# Needs root, and Debian's packages docker.io, busybox-static and iproute2. With ENGINE=podman it needs podman too.
# The socket is FOLDER/engine.sock. An engine that ends is started again, and its containers keep running meanwhile.
# Swarm needs LIVE_RESTORE=false, with which they do not.
set -euo pipefail
folder=$1
shift

if [ $$ != 1 ]; then
  exec unshare --net --mount --pid --mount-proc --kill-child bash "$0" "$folder" "$@"
fi

ip link set lo up
mkdir -p "$folder/data" "$folder/image/bin"
for path in /run "$folder/data"; do mount -t tmpfs tmpfs "$path"; done
# Some sandboxes do not allow memory limits for containers.
if mountpoint -q /sys/fs/cgroup/memory; then umount /sys/fs/cgroup/memory; fi

export DOCKER_HOST=unix://$folder/engine.sock
if [ "${ENGINE:-docker}" = podman ]; then
  mount -t tmpfs tmpfs /var/lib
  # The default limits of Podman may be higher than those of this process.
  printf '[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]\n[network]\nnetwork_config_dir = "%s"\n' \
    "$folder/data/networks" >"$folder/containers.conf"
  export CONTAINERS_CONF=$folder/containers.conf
  engine=(podman --root "$folder/data" --storage-driver vfs --cgroup-manager cgroupfs --events-backend file
    system service --time 0 "$DOCKER_HOST")
else
  echo '{}' >"$folder/daemon.json"
  engine=(dockerd --config-file "$folder/daemon.json" --host "$DOCKER_HOST" --data-root "$folder/data"
    --storage-driver "${STORAGE_DRIVER:-vfs}" --live-restore="${LIVE_RESTORE:-true}" --iptables=false --log-level warn)
fi

while true; do
  rm -f /run/docker.pid "$folder/engine.sock"
  "${engine[@]}" &
  echo $! >"$folder/engine.pid"
  wait $! || sleep 1
done >"$folder/engine.log" 2>&1 </dev/null &

until docker version >/dev/null 2>&1; do
  if ((SECONDS > 120)); then
    tail "$folder/engine.log" >&2
    exit 1
  fi
  sleep 0.2
done
cp "$(command -v busybox)" "$folder/image/bin/"
for program in sh httpd sleep; do ln -sf busybox "$folder/image/bin/$program"; done
tar -C "$folder/image" -c . | docker import - busybox:latest >/dev/null

# The control groups of containers would outlive the namespace.
trap 'docker ps --all --quiet | xargs --no-run-if-empty docker rm --force >/dev/null' EXIT
"$@"
