#!/usr/bin/env bash
# node.sh ADDRESS PODS
#
# Runs a Kubernetes of one node until its input ends, with the settings that `settings.ts` has put into the working folder.
# The node has its own network without a route out, and its own mounts, processes and control groups. ADDRESS is its
# address, and PODS the range of its pods. It prints one line when commands can enter its network.
set -euo pipefail
address=$1
pods=$2

# The hierarchies of cgroup v1 as "controllers:group of this process".
mapfile -t hierarchies < <(cut -d: -f2- /proc/self/cgroup | grep -v -e '^:' -e '^name=')

if [ $$ != 1 ]; then
  groups=()
  for hierarchy in "${hierarchies[@]}"; do groups+=("/sys/fs/cgroup/${hierarchy/:/}/rollcall-test-$$"); done
  trap 'find "${groups[@]}" -depth -type d -exec rmdir {} +' EXIT
  mkdir "${groups[@]}"
  for group in "${groups[@]}"; do
    # A new cpuset is empty.
    if [ -f "$group/cpuset.cpus" ]; then cp "$group"/../cpuset.{cpus,mems} "$group"; fi
    # Other tests build applications meanwhile. A pod that waits seconds for a CPU would fail calls.
    if [ -f "$group/cpu.shares" ]; then echo 16384 >"$group/cpu.shares"; fi
  done
  (
    for group in "${groups[@]}"; do echo 0 >"$group/cgroup.procs"; done
    exec unshare --net --mount --pid --cgroup --uts --ipc --mount-proc --kill-child bash "$0" "$@"
  )
  exit
fi

hostname test-node
ip link set lo up
ip address add "$address/32" dev lo
# As in most clusters, a packet for a pod that is gone gets no answer.
ip route add blackhole "$pods"

# The kubelet and containerd write to fixed paths, and must see only the control groups from above.
for path in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$path"; done
umount --recursive /sys/fs/cgroup
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controllers in "${hierarchies[@]%%:*}"; do
  mkdir "/sys/fs/cgroup/$controllers"
  mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$controllers"
done
# The kubelet changes settings in these folders that hold for the whole machine. So it gets copies.
for folder in /proc/sys/{vm,kernel}; do
  mkdir -p "/run$folder"
  cp -r "$folder/." "/run$folder" 2>/dev/null || true # Some cannot be read.
  mount --bind "/run$folder" "$folder"
done
mount --make-rshared /
# containerd puts all pods into this group. Together they must outweigh the six programs below.
mkdir /sys/fs/cgroup/cpu/k8s.io
echo 8192 >/sys/fs/cgroup/cpu/k8s.io/cpu.shares

# daemon PROGRAM ARGUMENT…
daemon() { "$@" </dev/null &>"$1.log" & }
echo started

openssl genrsa -out accounts.key 2048
daemon containerd --config containerd.toml
daemon etcd --data-dir /run/etcd
daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens \
  --bind-address 127.0.0.1 --advertise-address "$address" --endpoint-reconciler-type none \
  --service-cluster-ip-range 10.0.0.0/24 --kubelet-preferred-address-types InternalIP --service-account-issuer test \
  --service-account-key-file accounts.key --service-account-signing-key-file accounts.key
{
  # The others end if they start before the API server.
  until [ -s certs/apiserver.crt ] && kubectl get --raw /readyz; do sleep 0.5; done &>/dev/null
  alone=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
  daemon kube-scheduler "${alone[@]}"
  daemon kube-controller-manager "${alone[@]}" --flex-volume-plugin-dir /run/volume-plugins
  daemon kubelet --kubeconfig "$KUBECONFIG" --config kubelet.json --node-ip "$address"
  daemon coredns -conf Corefile
  # Through this socket, the test reads the API from outside the network of the node.
  daemon kubectl proxy --unix-socket api.sock
} &
# When this process ends, the kernel ends all others. Until then it collects orphans.
cat >/dev/null
