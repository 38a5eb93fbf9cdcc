# Unit tests of alerts.yml: promtool test rules alerts_test.yml
#
# Each test has series that must fire an alert beside similar ones that must not, and lists every alert that fires.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a failed scrape alerts after two minutes, and only for kvferry's jobs
    interval: 1m
    input_series:
      - {series: 'up{job="kvferry", instance="a"}', values: 1 0x9}
      - {series: 'up{job="kvferry", instance="b"}', values: 1 0 1x8}
      - {series: 'up{job="node", instance="a"}', values: 0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDown", severity="critical", job="kvferry", instance="a"}', value: 1}

  - name: a refused configuration alerts until a reload succeeds
    interval: 1m
    input_series:
      - {series: 'kvferry_last_reload_failed{instance="a"}', values: 1x6 0x3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryReloadFailed", severity="warning", instance="a"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples: []

  - name: limits alert above 90 percent, and a memory limit of zero is no limit
    interval: 1m
    input_series:
      - {series: 'kvferry_memory_budget_used_bytes{instance="a"}', values: 95x6}
      - {series: 'kvferry_memory_budget_limit_bytes{instance="a"}', values: 100x6}
      - {series: 'kvferry_memory_budget_used_bytes{instance="b"}', values: 95x6}
      - {series: 'kvferry_memory_budget_limit_bytes{instance="b"}', values: 0x6}
      - {series: 'kvferry_open_descriptors{instance="a"}', values: 900x6}
      - {series: 'kvferry_descriptors_limit{instance="a"}', values: 1024x6}
      - {series: 'kvferry_open_descriptors{instance="b"}', values: 1000x6}
      - {series: 'kvferry_descriptors_limit{instance="b"}', values: 1024x6}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryMemoryLimitNear", severity="warning", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDescriptorLimitNear", severity="warning", instance="b"}', value: 1}

  - name: a certificate alerts 14 days before it expires
    interval: 1m
    input_series:
      - {series: 'kvferry_tls_certificate_expires_seconds{at="main"}', values: 1209900x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryCertificateExpiring", severity="warning", at="main"}', value: 1}

  - name: server errors alert above 5 percent of a listener's requests
    interval: 1m
    input_series:
      - {series: 'kvferry_requests_total{listener="failing", command="get"}', values: 0+500x12}
      - {series: 'kvferry_requests_total{listener="failing", command="set"}', values: 0+500x12}
      - {series: 'kvferry_request_errors_total{listener="failing", kind="server_error"}', values: 0+60x12}
      - {series: 'kvferry_requests_total{listener="fine", command="get"}', values: 0+1000x12}
      - {series: 'kvferry_request_errors_total{listener="fine", kind="server_error"}', values: 0+40x12}
      - {series: 'kvferry_request_errors_total{listener="fine", kind="client_error"}', values: 0+500x12}
      - {series: 'kvferry_requests_total{listener="idle", command="get"}', values: 7x12}
      - {series: 'kvferry_request_errors_total{listener="idle", kind="server_error"}', values: 7x12}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryHighErrorRate", severity="critical", listener="failing"}', value: 1}

  - name: latency alerts, except for blocking commands
    interval: 1m
    input_series:
      - {series: 'kvferry_request_duration_seconds_bucket{listener="slow", command="get", le="0.065536"}', values: 0+900x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="slow", command="get", le="0.131072"}', values: 0+900x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="slow", command="get", le="+Inf"}', values: 0+1000x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="get", le="0.065536"}', values: 0+995x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="get", le="0.131072"}', values: 0+995x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="get", le="+Inf"}', values: 0+1000x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="redis:blpop", le="0.065536"}', values: 0+0x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="redis:blpop", le="0.131072"}', values: 0+0x15}
      - {series: 'kvferry_request_duration_seconds_bucket{listener="fast", command="redis:blpop", le="+Inf"}', values: 0+1000x15}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryHighLatency", severity="warning", listener="slow"}', value: 1}

  - name: rejected connections alert while they continue
    interval: 1m
    input_series:
      - {series: 'kvferry_connections_rejected_total{listener="full"}', values: 0+3x10}
      - {series: 'kvferry_connections_rejected_total{listener="earlier"}', values: 9x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryConnectionsRejected", severity="warning", listener="full"}', value: 1}

  - name: one backend is a warning, and a whole pool is critical
    interval: 1m
    input_series:
      - {series: 'kvferry_backend_state{pool="p", backend="one", state="up"}', values: 0x10}
      - {series: 'kvferry_backend_state{pool="p", backend="one", state="down"}', values: 1x10}
      - {series: 'kvferry_backend_state{pool="p", backend="two", state="up"}', values: 1x4 0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryBackendDown", severity="warning", pool="p", backend="one"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryBackendDown", severity="warning", pool="p", backend="one"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryPoolDown", severity="critical", pool="p"}', value: 1}

  - name: failing refreshes and missing slots alert, and a long refresh interval does not
    interval: 1m
    input_series:
      - {series: 'kvferry_topology_age_seconds{pool="failing"}', values: 0+60x10}
      - {series: 'kvferry_topology_last_refresh_failed{pool="failing"}', values: 1x10}
      - {series: 'kvferry_topology_slots_covered{pool="failing"}', values: 16384x10}
      - {series: 'kvferry_topology_age_seconds{pool="partial"}', values: 0+60x10}
      - {series: 'kvferry_topology_last_refresh_failed{pool="partial"}', values: 0x10}
      - {series: 'kvferry_topology_slots_covered{pool="partial"}', values: 16000x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryTopologyStale", severity="warning", pool="failing"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryClusterSlotsUncovered", severity="critical", pool="partial"}', value: 1}

  - name: an unreachable peer alerts, and later falls behind
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_peer_up{peer="dc/b/0"}', values: 0x10}
      - {series: 'kvferry_ring_synced_age_seconds{peer="dc/b/0"}', values: 10+60x10}
      - {series: 'kvferry_ring_peer_up{peer="dc/c/0"}', values: 1x10}
      - {series: 'kvferry_ring_synced_age_seconds{peer="dc/c/0"}', values: 10x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingPeerDown", severity="warning", peer="dc/b/0"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 7m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingPeerDown", severity="warning", peer="dc/b/0"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingReplicaBehind", severity="warning", peer="dc/b/0"}', value: 1}

  - name: a node may be blocked briefly
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_convergence_blocked{instance="a"}', values: 1x11}
      - {series: 'kvferry_ring_convergence_blocked{instance="b"}', values: 1x5 0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingBlocked", severity="warning", instance="a"}', value: 1}

  - name: lasting quorum failures alert with and without convergence
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_quorum_failures_total{instance="a", request="write"}', values: 0+5x10}
      - {series: 'kvferry_ring_events_total{instance="b", event="reads_not_agreed"}', values: 0+5x10}
      - {series: 'kvferry_ring_events_total{instance="c", event="reads"}', values: 0+5x10}
      - {series: 'kvferry_ring_quorum_failures_total{instance="c", request="read"}', values: 0x5 9x4}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingQuorumFailures", severity="critical", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingQuorumFailures", severity="critical", instance="b"}', value: 1}

  - name: missed writes alert only where nothing repairs them
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_events_total{instance="a", event="missed_writes"}', values: 0 0 4x40}
      - {series: 'kvferry_ring_events_total{instance="b", event="missed_writes"}', values: 0 0 4x40}
      - {series: 'kvferry_ring_records{instance="b"}', values: 100x42}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingMissedWrites", severity="warning", instance="a"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples: []
