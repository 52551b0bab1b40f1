#!/usr/bin/env bash
# Runs Node's build for Windows under Wine: test/windows/wine.sh FOLDER ARGUMENT…
#
# FOLDER keeps Node and the files of Wine. The first call fills it, and only one command may use it at a time. The script needs
# root, micromamba, and the Debian packages wine, wine64, gcc-mingw-w64-x86-64-win32 and iproute2.
#
# Wine differs from Windows: it has no access rights, refuses a connection at once, and lets an open file be replaced more freely.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
folder=$(realpath -m "$1")
shift
export WINEPREFIX=$folder/prefix WINEDEBUG=-all WINEPATH=Z:${folder//\//\\}\\node

# Each command has a network of its own with only loopback, and leaves no process of Wine behind.
isolated() {
  unshare --net bash -c 'ip link set lo up; "$@"; status=$?; wineserver -k; wineserver -w; exit $status' bash "$@"
}

if [ ! -e "$folder/complete" ]; then
  micromamba create --quiet --yes --prefix "$folder/node" --platform win-64 --no-deps \
    --override-channels --channel conda-forge nodejs=22
  isolated bash -c 'wineboot --init && wine winecfg -v win10' >"$folder/boot.log" 2>&1
  x86_64-w64-mingw32-gcc -shared "$here/random.c" -lbcrypt -o "$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll"
  cp "$here/no-keep-alive.cjs" "$folder"
  touch "$folder/complete"
fi

# Under Wine, Node cannot write to a pipe of Linux. So the output goes through a file.
status=0
unset NODE_EXTRA_CA_CERTS
NODE_OPTIONS="--require Z:$folder/no-keep-alive.cjs" isolated wine "$folder/node/node.exe" "$@" </dev/null >"$folder/output" 2>&1 || status=$?
cat "$folder/output"
exit "$status"
