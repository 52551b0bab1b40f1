# Alerts for Prometheus. Each one names a symptom, and the runbook that says what to do.
#
# Adjust the times and the shares to your services. The rules expect the metrics of one cluster. If your Prometheus
# scrapes several, give each a label `cluster`, and add it to every `by (…)` and every aggregation.
#
# The rules read the label `service` of the metrics. If your targets have that label too, set `honor_labels: true`.
#
# Scrape the nodes as the job `rollcall`, from a list that does not come from rollcall: see docs/other-tools.md.
groups:
  - name: rollcall
    rules:
      - alert: RollcallNoReadyInstance
        # Only if no node sees a ready instance. Otherwise the network is at fault, not the service.
        # The label "other" stands for many services, so its ready instances say nothing.
        expr: |
          max by (service) (rollcall_service_unavailable_seconds) > 60
          unless max by (service) (rollcall_instances{state="ready", service!="other"}) > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.service }} has had no ready instance for {{ $value | humanizeDuration }}.'
          runbook: docs/runbooks/zero-endpoints.md

      - alert: RollcallNodeDown
        expr: up{job="rollcall"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not answer Prometheus.'
          runbook: docs/runbooks/zone-unreachable.md

      - alert: RollcallNodeIsolated
        expr: rollcall_degraded{reason="isolated"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not hear most of the other nodes.'
          runbook: docs/runbooks/zone-unreachable.md

      - alert: RollcallNodesDisagree
        # While nodes start and stop, the scrapes show different moments. Raise `for` if a rollout takes longer.
        expr: count(count_values("digest", rollcall_membership_digest)) > 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: 'The nodes have {{ $value }} different views of who is in the cluster.'
          runbook: docs/runbooks/split-brain.md

      - alert: RollcallWritesMissing
        expr: rollcall_convergence_lag_seconds > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not receive the changes of another node.'
          runbook: docs/runbooks/zone-unreachable.md

      - alert: RollcallProbesFailing
        expr: |
          sum by (service, probe) (rate(rollcall_probe_runs_total{result!="passed", probe!="startup"}[5m]))
          / sum by (service, probe) (rate(rollcall_probe_runs_total[5m])) > 0.5
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'More than half of the {{ $labels.probe }} probes of {{ $labels.service }} fail.'
          runbook: docs/runbooks/probes-failing.md

      - alert: RollcallCallsFailing
        expr: |
          sum by (service) (rate(rollcall_calls_total{result="error"}[5m]))
          / sum by (service) (rate(rollcall_calls_total[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'More than 5 % of the calls to {{ $labels.service }} fail.'
          runbook: docs/runbooks/bad-rollout.md

      - alert: RollcallNoMatchingVersion
        expr: sum(rate(rollcall_lookups_total{result=~"noversion|nofunction"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Callers ask for a version or a function that no instance has.'
          runbook: docs/runbooks/bad-rollout.md

      - alert: RollcallDrainingStuck
        expr: max by (service) (rollcall_instances{state="draining"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.service }} has had draining instances for 15 minutes.'
          runbook: docs/runbooks/draining-stuck.md

      - alert: RollcallNodeAlone
        # A node with a wrong secret never meets another one, so it does not count as isolated.
        expr: rollcall_neighbours == 0 and rollcall_dials_failing > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} cannot connect to any other node.'
          runbook: docs/runbooks/secret-or-identity.md

      - alert: RollcallStateFileFailing
        # The series begins with the first problem, which `increase` does not see.
        expr: |
          increase(rollcall_problems_total{code="ROLLCALL_STATE_FILE"}[15m]) > 0
          or (rollcall_problems_total{code="ROLLCALL_STATE_FILE"} unless rollcall_problems_total offset 15m)
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot read or write its state file.'
          runbook: docs/runbooks/disk-full.md

      - alert: RollcallNodeFlapping
        expr: max(rollcall_nodes_suspected{reason="flapping"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A node goes down and comes back again and again.'
          runbook: docs/runbooks/flapping-node.md

      - alert: RollcallEventLoopBlocked
        expr: rollcall_tick_lateness_seconds > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The event loop of {{ $labels.instance }} is blocked again and again.'
          runbook: docs/runbooks/flapping-node.md

      - alert: RollcallMessagesLost
        # Both sides count, because a blocked receiver or a short-lived sender is not scraped.
        expr: increase(rollcall_pubsub_dropped_total[10m]) > 0 or increase(rollcall_pubsub_lost_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has dropped or missed published messages.'
          runbook: docs/runbooks/lost-messages.md
