apiVersion: v1
kind: Service
metadata:
  name: rollcall
spec:
  clusterIP: None
  # A pod gets ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: { rollcall: member }
  ports: [{ name: rollcall, port: 7400 }]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall
data:
  ROLLCALL_CLUSTER: shop
  ROLLCALL_LISTEN: 0.0.0.0:7400
  ROLLCALL_JOIN: rollcall:7400
  ROLLCALL_REQUIRE_SEED_MAJORITY: 'true'
  ROLLCALL_SECRET_FILE: /run/secrets/rollcall/secret
  ROLLCALL_OBSERVE_MS: '5000'
  PORT: '8080'
