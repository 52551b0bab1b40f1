name: shop

x-node: &node
  image: shop:1.0.0
  environment: &environment
    ROLLCALL_CLUSTER: shop
    ROLLCALL_LISTEN: 0.0.0.0:7400
    ROLLCALL_JOIN: billing:7400,orders:7400
    ROLLCALL_REQUIRE_SEED_MAJORITY: 'true'
    ROLLCALL_ADMINISTRATORS: ${ROLLCALL_ADMINISTRATORS:-}
    ROLLCALL_SECRET_FILE: /run/secrets/rollcall
    ROLLCALL_OBSERVE_MS: ${ROLLCALL_OBSERVE_MS:-5000}
    PORT: '8080'
  secrets: [rollcall]
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp] # for the console
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  restart: unless-stopped
  healthcheck: &probe
    test: [CMD, node, ready.mjs, '8080']
    interval: 3s
    start_period: 90s

x-proxy: &proxy
  <<: *node
  command: node node_modules/.bin/rollcall proxy --routes routes.json --host 0.0.0.0 --http-port 7780 --console
  healthcheck:
    <<: *probe
    test: [CMD, node, ready.mjs, '7780']

services:
  billing: { <<: *node, command: node billing.mjs }
  orders: { <<: *node, command: node orders.mjs }
  # Two, so that your load balancer can use one while you replace the other.
  proxy-a:
    <<: *proxy
    environment: { <<: *environment, ROLLCALL_NAME: proxy-a }
    ports: ['127.0.0.1:8080:8080']
  proxy-b:
    <<: *proxy
    environment: { <<: *environment, ROLLCALL_NAME: proxy-b }
    ports: ['127.0.0.1:8081:8080']
  # It pulls the levers. After its restart, new nodes lack the earlier ones, so leave it out of a rollout.
  admin:
    <<: *proxy
    profiles: [admin]
    command: node node_modules/.bin/rollcall agent --name admin --identity-file /run/secrets/admin --console
    secrets: [rollcall, admin]

secrets:
  rollcall:
    file: secrets/rollcall
  admin:
    file: secrets/admin
