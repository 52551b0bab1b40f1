# It pulls the levers. After its restart, new nodes lack the earlier ones, so leave it out of a rollout.
apiVersion: apps/v1
# Unlike a Deployment, it never runs two pods with this identity.
kind: StatefulSet
metadata:
  name: admin
spec:
  serviceName: rollcall
  # A new image reaches the pod only when you delete it.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: admin }
  template:
    metadata:
      labels: { app: admin, rollcall: member }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: admin
          image: shop:1.0.0
          command: [node, node_modules/.bin/rollcall, agent]
          args: [--name=admin-0, --identity-file=/run/secrets/admin/identity, --console]
          envFrom:
            - configMapRef: { name: rollcall }
            - configMapRef: { name: rollcall-admin }
          startupProbe:
            exec: { command: [node, ready.mjs, '7780'] }
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 45
          resources:
            requests: { cpu: 250m, memory: 192Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: identity, mountPath: /run/secrets/admin, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: secret, secret: { secretName: rollcall } }
        - { name: identity, secret: { secretName: rollcall-admin } }
        - { name: tmp, emptyDir: {} }
