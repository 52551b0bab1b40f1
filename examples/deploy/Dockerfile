ARG BASE=node:26-slim
FROM $BASE
WORKDIR /app
COPY rollcall-*.tgz ./
RUN npm install --no-audit --no-fund ./rollcall-*.tgz prom-client@15
COPY *.mjs routes.json ./
# A number, so that Kubernetes can check runAsNonRoot.
USER 1000:1000
# Without a shell or npm in between, Node receives the signal to stop.
CMD ["node", "billing.mjs"]
