#!/usr/bin/env bash
# host.sh NAME ADDRESS FILES
#
# Boots a host whose first process is systemd, and prints the id of that process. The host ends at SIGTERM. It is attached to
# the bridge `lan` of the present network. It sees /usr through an overlay, and the folder FILES at /mnt. All else is in memory.
set -euo pipefail
name=$1
address=$2
files=$3

if [ $$ != 1 ]; then
  unified=$(findmnt --types cgroup2 --first-only --noheadings --output TARGET)
  group=$(mktemp -d "$unified$(grep '^0::' /proc/self/cgroup | cut -c 4-)/rollcall-test-XXXXXX")
  cd "$(mktemp -d "$PWD/host-XXXXXX")"
  (
    echo 0 >"$group/cgroup.procs"
    exec unshare --net --mount --pid --cgroup --uts --ipc --kill-child bash "$0" "$@"
  ) &
  holder=$!
  end() {
    kill -KILL "$holder" || true
    until grep -q 'populated 0' "$group/cgroup.events"; do sleep 0.05; done
    find "$group" -depth -type d -delete
  }
  trap end EXIT
  until first=$(pgrep --parent "$holder" --exact systemd); do
    kill -0 "$holder"
    sleep 0.05
  done
  ip link add "$name" master lan up type veth peer name eth0 netns "$first"
  nsenter --target "$first" --net sh -ec "ip address add $address/24 dev eth0; ip link set eth0 up"
  echo "$first"
  wait
  exit
fi

mount -t tmpfs -o mode=755 tmpfs "$PWD"
cd "$PWD"
mkdir -p .changes .work usr etc var/{lib,log,cache} opt home root run proc sys dev/{pts,shm} mnt
mkdir -m 1777 tmp var/tmp
mount -t overlay -o lowerdir=/usr,upperdir=.changes,workdir=.work overlay usr
mount --bind -o ro "$files" mnt
ln -s usr/{bin,sbin,lib,lib64} .
ln -s /run var/run
# The unit names this path.
[ "$(command -v node)" -ef /usr/bin/node ] || install "$(command -v node)" usr/bin/node

# A usual boot would change the kernel, which belongs to the real machine. So only the journal starts.
units=usr/lib/systemd/system
rm -rf "$units"-generators "$units"/*.wants "$units/systemd-journald-audit.socket"
mkdir -p etc/systemd/system/basic.target.wants
ln -s "/$units/systemd-journald.service" etc/systemd/system/basic.target.wants

cp -a /etc/{alternatives,ld.so.cache,login.defs,nsswitch.conf,os-release,pam.d,security} etc
for file in passwd group; do cp "/usr/share/base-passwd/$file.master" "etc/$file"; done
echo "$name" >etc/hostname
echo "127.0.0.1 localhost $name" >etc/hosts
systemd-id128 new >etc/machine-id
hostname "$name"

cp -a /dev/{null,zero,full,random,urandom,tty} dev
ln -s pts/ptmx dev/ptmx
mount --bind dev dev
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
pivot_root . .
umount --lazy .
cd /
mount --make-rshared /

# Without these capabilities, it cannot set the clock, load modules or read the logs of the real machine.
dropped=-sys_time,-wake_alarm,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read
exec env -i container=test setpriv --bounding-set "$dropped" /usr/lib/systemd/systemd --unit basic.target \
  --log-target journal --show-status=no >/dev/null
