#!/usr/bin/env bash
# base-image.sh FOLDER [TARBALL]
#
# Fills a folder with the files of a base image: BusyBox, and the Node and npm of this machine. The engine of the tests has
# no internet, so the cache of npm has all that the tarball needs, if one is given.
set -euo pipefail
root=$1
node=$(node -p process.execPath)
npm=$(readlink -f "$(command -v npm)")

mkdir -p "$root"/{bin,usr/bin,tmp,root}
chmod 1777 "$root/tmp"
for file in "$node" $(ldd "$node" | grep -o '/[^ ]*'); do install -D "$file" "$root$file"; done
cp -rL "${npm%/bin/*}" "$root/npm"
cp "$(command -v busybox)" "$root/bin/"
ln -s /bin/busybox "$root/bin/sh"
ln -s /bin/busybox "$root/usr/bin/env"
ln -s "$node" "$root/bin/node"
ln -s /npm/bin/npm-cli.js "$root/bin/npm"

[ $# -gt 1 ] || exit 0
npm install --no-audit --prefix "$root/trial" --cache "$root/root/.npm" "$2" prom-client@15
rm -r "$root/trial"
printf 'offline=true\nregistry=%s\n' "$(npm config get registry)" >"$root/root/.npmrc"
