# Prometheus alert rules for kvferry. alerts_test.yml has their unit tests.
groups:
  - name: kvferry-process
    rules:
      - alert: KvferryDown
        expr: up{job=~".*kvferry.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          description: Check that kvferry is running, that its admin port is reachable, and that the scrape job has the admin token.

      - alert: KvferryReloadFailed
        expr: kvferry_last_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused its new configuration."
          description: The previous configuration still runs, but a restart may fail. The log and the dashboard show the error.

      - alert: KvferryMemoryLimitNear
        expr: kvferry_memory_budget_used_bytes / (kvferry_memory_budget_limit_bytes > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of memory_limit."
          description: Requests are refused at the limit. Look for slow backends or clients, or raise memory_limit.

      - alert: KvferryDescriptorLimitNear
        expr: kvferry_open_descriptors / kvferry_descriptors_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: Look for clients that leak connections, or raise the limit of open files.

      - alert: KvferryCertificateExpiring
        expr: kvferry_tls_certificate_expires_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.at }} on {{ $labels.instance }} expires within 14 days.
          description: Replace the certificate's files, and reload.

  - name: kvferry-clients
    rules:
      - alert: KvferryHighErrorRate
        expr: |
          sum without (kind) (rate(kvferry_request_errors_total{kind="server_error"}[5m]))
            / sum without (command) (rate(kvferry_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.listener }} on {{ $labels.instance }} fail."
          description: kvferry_backend_errors_total shows failing backends, and kvferry_redis_errors_total the errors that Redis returns.

      # Blocking commands are left out, because they wait on purpose.
      - alert: KvferryHighLatency
        expr: |
          histogram_quantile(0.99, sum without (command) (
            rate(kvferry_request_duration_seconds_bucket{command!~"redis:(b[lrz].*|xread.*|wait.*)"}[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of latency at {{ $labels.listener }} on {{ $labels.instance }} is above 100 ms.
          description: Look for a slow backend, and read the slow log.

      - alert: KvferryConnectionsRejected
        expr: rate(kvferry_connections_rejected_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Listener {{ $labels.listener }} on {{ $labels.instance }} rejects connections.
          description: A limit on clients has been reached. Look for clients that leak connections, or raise the limit.

  - name: kvferry-backends
    rules:
      - alert: KvferryBackendDown
        expr: sum without (state) (kvferry_backend_state{state="up"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Backend {{ $labels.backend }} of pool {{ $labels.pool }} is down for {{ $labels.instance }}.
          description: Check the server and the network path to it. kvferry uses it again once it answers.

      - alert: KvferryPoolDown
        expr: sum without (backend, state) (kvferry_backend_state{state="up"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Pool {{ $labels.pool }} on {{ $labels.instance }} has no healthy backend.
          description: Its requests fail, unless a gutter pool or a route takes them. Check the servers, DNS and the network.

      - alert: KvferryTopologyStale
        expr: kvferry_topology_age_seconds > 120 and kvferry_topology_last_refresh_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not refreshed the topology of pool {{ $labels.pool }} for {{ $value | humanizeDuration }}."
          description: The pool keeps its last known servers and would miss a failover. The log and /topology.json show the error.

      - alert: KvferryClusterSlotsUncovered
        expr: kvferry_topology_slots_covered < 16384
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows the owners of only {{ $value }} of the 16384 slots of pool {{ $labels.pool }}."
          description: Requests for the other slots fail. Check the cluster with redis-cli --cluster check, and the pool's allow_nodes.

  - name: kvferry-ring
    rules:
      - alert: KvferryRingPeerDown
        expr: kvferry_ring_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach ring node {{ $labels.peer }}."
          description: Start that node again or repair the network. It then catches up by itself.

      - alert: KvferryRingReplicaBehind
        expr: kvferry_ring_synced_age_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not compared its keys with {{ $labels.peer }} for 5 minutes."
          description: A node, a store or the network has failed. Run `kvferry ring status`.

      - alert: KvferryRingBlocked
        expr: kvferry_ring_convergence_blocked == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} is blocked.
          description: Run `kvferry ring status`, which reports what the node waits for and what to do.

      - alert: KvferryRingQuorumFailures
        expr: |
          sum without (request) (rate(kvferry_ring_quorum_failures_total[2m])) > 0
            or sum without (event) (rate(kvferry_ring_events_total{event=~"(reads|writes)_not_agreed"}[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Requests on ring node {{ $labels.instance }} find no quorum.
          description: A majority of replicas is unreachable or disagrees. Bring the failed nodes back.

      # A node with convergence repairs missed writes, and only such a node reports kvferry_ring_records.
      - alert: KvferryRingMissedWrites
        expr: sum without (event) (increase(kvferry_ring_events_total{event="missed_writes"}[30m])) > 0 unless kvferry_ring_records
        labels: {severity: warning}
        annotations:
          summary: Replicas have missed writes of ring node {{ $labels.instance }}.
          description: They stay out of date, because convergence is off. kvferry_ring_missed_writes_total names the nodes.
