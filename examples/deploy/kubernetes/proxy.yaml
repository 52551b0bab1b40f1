apiVersion: apps/v1
kind: Deployment
metadata:
  name: proxy
spec:
  replicas: 2
  strategy:
    # Enough new pods with the same mistake would outvote the good ones.
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app: proxy }
  template:
    metadata:
      labels: { app: proxy, rollcall: member }
    spec:
      terminationGracePeriodSeconds: 45 # 5 s of preStop, and up to 37 s for a stop
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: proxy
          image: shop:1.0.0
          command: [node, node_modules/.bin/rollcall, proxy]
          args: [--routes=routes.json, --host=0.0.0.0, --http-port=7780, --console]
          env: [{ name: ROLLCALL_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          envFrom:
            - configMapRef: { name: rollcall }
            - configMapRef: { name: rollcall-admin, optional: true }
          startupProbe:
            # The HTTP API has no token, so it listens only inside the pod.
            exec: { command: [node, ready.mjs, '7780'] }
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 45
          readinessProbe:
            tcpSocket: { port: 8080 }
            periodSeconds: 2
          lifecycle:
            # Its clients come through a Service, which needs time to drop this pod.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 250m, memory: 192Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: secret, secret: { secretName: rollcall } }
        - { name: tmp, emptyDir: {} }
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: proxy }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
