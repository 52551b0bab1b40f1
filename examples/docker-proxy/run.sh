#!/usr/bin/env bash
# Starts an engine, a registrar, a proxy and three containers. Calls the containers through the proxy, kills one, and calls again.
# See README.md beside this file.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")

if [ "${1:-}" != --beside-engine ]; then
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  bash "$here/engine.sh" "$folder" bash "$0" --beside-engine
  exit
fi

read -ra rollcall <<<"${ROLLCALL:-npx rollcall}"

# The registrar reads DOCKER_HOST. The proxy knows nothing of Docker: it only joins the same cluster.
"${rollcall[@]}" docker --name registrar --listen 127.0.0.1:7400 --log-level warn &
"${rollcall[@]}" proxy --name proxy --join 127.0.0.1:7400 --port 8080 --routes "$here/routes.json" --log-level error &

for name in red green blue; do
  docker run --detach --name "$name" \
    --label rollcall.name=Hello --label rollcall.version=1.0.0 --label rollcall.port=80 --label rollcall.probe=/ \
    busybox sh -c "echo $name >/index.html && exec httpd -f -h /" >/dev/null
done

six_calls() { for _ in 1 2 3 4 5 6; do curl --silent --noproxy '*' --fail http://127.0.0.1:8080/ || echo failed; done; }

until [ "$(six_calls | sort -u | xargs)" = 'blue green red' ]; do
  if ((SECONDS > 120)); then exit 1; fi
  sleep 0.2
done
echo "three containers: $(six_calls | xargs)"

docker kill green >/dev/null
echo "green is killed:  $(six_calls | xargs)"
