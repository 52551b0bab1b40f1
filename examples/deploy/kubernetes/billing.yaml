apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
  replicas: 2
  strategy:
    # Enough new pods with the same mistake would outvote the good ones.
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app: billing }
  template:
    metadata:
      labels: { app: billing, rollcall: member }
    spec:
      terminationGracePeriodSeconds: 40 # a stop takes up to 37 s
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: billing
          image: shop:1.0.0
          command: [node, billing.mjs]
          envFrom:
            - configMapRef: { name: rollcall }
            - configMapRef: { name: rollcall-admin, optional: true }
          startupProbe:
            httpGet: { path: /healthz, port: 8080 }
            periodSeconds: 2
            failureThreshold: 45
          readinessProbe:
            httpGet: { path: /readyz, port: 8080 }
            periodSeconds: 2
          livenessProbe:
            httpGet: { path: /healthz, port: 8080 }
            timeoutSeconds: 5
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
