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
      - {series: 'kvferry_last_reload_failed{instance="b"}', values: 0x10}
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

  - name: placements alert if they differ for 15 minutes within a job, but not during a quick rollout
    interval: 1m
    input_series:
      - {series: 'kvferry_pool_placement_info{job="shop", instance="a", pool="main", digest="1"}', values: 1x30}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="b", pool="main", digest="1"}', values: 1x30}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="c", pool="main", digest="2"}', values: 1x20 stale}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="c", pool="main", digest="1"}', values: _x21 1x9}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="a", pool="rolled", digest="3"}', values: 1x3 stale}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="a", pool="rolled", digest="4"}', values: _x4 1x26}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="b", pool="rolled", digest="3"}', values: 1x12 stale}
      - {series: 'kvferry_pool_placement_info{job="shop", instance="b", pool="rolled", digest="4"}', values: _x13 1x17}
      - {series: 'kvferry_pool_placement_info{job="blog", instance="d", pool="main", digest="5"}', values: 1x30}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryPlacementsDiffer", severity="critical", job="shop", pool="main"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 22m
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
      - {series: 'kvferry_tls_certificate_expires_seconds{at="renewed"}', values: 9000000x10}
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

  - name: a range without a leader alerts, and an election does not
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_range_leader{instance="a", range="0", replica="a"}', values: 1x5}
      - {series: 'kvferry_ring_range_leader{instance="a", range="9", replica="a"}', values: 1 0x4}
      - {series: 'kvferry_ring_range_leader{instance="b", range="0", replica="a"}', values: 1x4 0}
      - {series: 'kvferry_ring_range_leader{instance="b", range="0", replica="b"}', values: 0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingRangeWithoutLeader", severity="critical", instance="a"}', value: 1}

  - name: a follower alerts once if it stays far behind or keeps copying
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_range_behind_entries{instance="a", range="0", replica="b"}', values: 1001x11}
      - {series: 'kvferry_ring_range_behind_entries{instance="a", range="9", replica="b"}', values: 1001x11}
      - {series: 'kvferry_ring_range_behind_entries{instance="a", range="0", replica="c"}', values: 1000x11}
      - {series: 'kvferry_ring_range_copying{instance="a", range="0", replica="c"}', values: 0x5 1x5}
      - {series: 'kvferry_ring_range_copying{instance="a", range="0", replica="d"}', values: 1x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingFollowerBehind", severity="warning", instance="a", replica="b"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingFollowerBehind", severity="warning", instance="a", replica="d"}', value: 1}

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

  - name: refusals of clients alert, and their own mistakes do not
    interval: 1m
    input_series:
      - {series: 'kvferry_request_errors_total{listener="a", kind="login"}', values: 0+1x20}
      - {series: 'kvferry_request_errors_total{listener="a", kind="parse"}', values: 0+1x20}
      - {series: 'kvferry_request_errors_total{listener="b", kind="memory"}', values: 0 5x19}
      - {series: 'kvferry_redis_errors_total{listener="a", code="OOM"}', values: 0+1x20}
      - {series: 'kvferry_redis_errors_total{listener="a", code="WRONGTYPE"}', values: 0+1x20}
      - {series: 'kvferry_tls_failures_total{peer="client", kind="verify"}', values: 0+1x20}
      - {series: 'kvferry_tls_failures_total{peer="client", kind="closed"}', values: 0+1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryClientsRefused", severity="warning", listener="a", kind="login"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRedisRefusesRequests", severity="critical", listener="a", code="OOM"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryTlsFailures", severity="warning", peer="client", kind="verify"}', value: 1}

  - name: a backend alerts if its requests fail or are refused while it is up
    interval: 1m
    input_series:
      - {series: 'kvferry_backend_state{backend="failing", state="up"}', values: 1x20}
      - {series: 'kvferry_backend_requests_total{backend="failing"}', values: 0+100x20}
      - {series: 'kvferry_backend_errors_total{backend="failing", kind="timeout"}', values: 0+6x20}
      - {series: 'kvferry_backend_circuit_open{backend="failing"}', values: 1x20}
      - {series: 'kvferry_backend_state{backend="fine", state="up"}', values: 1x20}
      - {series: 'kvferry_backend_requests_total{backend="fine"}', values: 0+100x20}
      - {series: 'kvferry_backend_errors_total{backend="fine", kind="timeout"}', values: 0+4x20}
      - {series: 'kvferry_backend_circuit_open{backend="fine"}', values: 0x19 1}
      - {series: 'kvferry_script_backend_bad_links{backend="bad"}', values: 2x20}
      - {series: 'kvferry_script_backend_bad_links{backend="recovered"}', values: 2x10 stale}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryBackendFailing", severity="warning", backend="failing"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryCircuitOpen", severity="warning", backend="failing"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryScriptBackendDown", severity="warning", backend="bad"}', value: 1}

  - name: a shard without a replica alerts after a failover, but not in a pool that never had one
    interval: 1m
    input_series:
      - {series: 'kvferry_topology_shards_without_replica{pool="promoted"}', values: 1x20}
      - {series: 'kvferry_topology_replicas{pool="promoted"}', values: 0x20}
      - {series: 'kvferry_topology_servers_down{pool="promoted"}', values: 1x20}
      - {series: 'kvferry_topology_shards_without_replica{pool="uneven"}', values: 1x20}
      - {series: 'kvferry_topology_replicas{pool="uneven"}', values: 2x20}
      - {series: 'kvferry_topology_servers_down{pool="uneven"}', values: 0x20}
      - {series: 'kvferry_topology_shards_without_replica{pool="plain"}', values: 3x20}
      - {series: 'kvferry_topology_replicas{pool="plain"}', values: 0x20}
      - {series: 'kvferry_topology_servers_down{pool="plain"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryShardWithoutReplica", severity="warning", pool="promoted"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryShardWithoutReplica", severity="warning", pool="uneven"}', value: 1}

  - name: missing primaries, replicas and Sentinels alert unless they return soon
    interval: 1m
    input_series:
      - {series: 'kvferry_topology_shards_without_primary{pool="a"}', values: 1x20}
      - {series: 'kvferry_topology_shards_without_primary{pool="b"}', values: 0x19 1}
      - {series: 'kvferry_topology_replicas_unusable{pool="a"}', values: 1x20}
      - {series: 'kvferry_topology_replicas_unusable{pool="b"}', values: 0x14 1x5}
      - {series: 'kvferry_topology_sentinels_down{pool="a"}', values: 1x20}
      - {series: 'kvferry_topology_sentinels_down{pool="b"}', values: 0x17 1x2}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryShardWithoutPrimary", severity="critical", pool="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryReplicaUnusable", severity="warning", pool="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferrySentinelDown", severity="warning", pool="a"}', value: 1}

  - name: a recent gap in a subscription alerts
    interval: 1m
    input_series:
      - {series: 'kvferry_pubsub_gaps_total{pool="a"}', values: 0x15 1x4}
      - {series: 'kvferry_pubsub_gaps_total{pool="b"}', values: 0 1x19}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryPubsubGaps", severity="warning", pool="a"}', value: 1}

  - name: the embedded store alerts while it evicts or refuses writes
    interval: 1m
    input_series:
      - {series: 'kvferry_store_value{instance="a", name="evictions"}', values: 0+9x20}
      - {series: 'kvferry_store_value{instance="a", name="extstore_objects_evicted"}', values: 0+9x20}
      - {series: 'kvferry_store_value{instance="a", name="store_no_memory"}', values: 0+9x20}
      - {series: 'kvferry_store_value{instance="b", name="evictions"}', values: 9x20}
      - {series: 'kvferry_store_value{instance="b", name="store_no_memory"}', values: 0x17 9x2}
      - {series: 'kvferry_store_value{instance="b", name="get_hits"}', values: 0+9x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryStoreEvicting", severity="info", instance="a", name="evictions"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryStoreEvicting", severity="info", instance="a", name="extstore_objects_evicted"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryStoreOutOfMemory", severity="critical", instance="a", name="store_no_memory"}', value: 1}

  - name: a flash tier alerts when its disk fails, stalls or returns errors
    interval: 1m
    input_series:
      - {series: 'kvferry_store_value{instance="a", name="extstore_failing"}', values: 1x20}
      - {series: 'kvferry_store_value{instance="a", name="extstore_stalled"}', values: 1x20}
      - {series: 'kvferry_store_value{instance="a", name="badcrc_from_extstore"}', values: 0x15 1x4}
      - {series: 'kvferry_store_value{instance="b", name="extstore_failing"}', values: 0x20}
      - {series: 'kvferry_store_value{instance="b", name="extstore_stalled"}', values: 0x19 1}
      - {series: 'kvferry_store_value{instance="b", name="badcrc_from_extstore"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryFlashFailing", severity="critical", instance="a", name="extstore_failing"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryFlashStalled", severity="warning", instance="a", name="extstore_stalled"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryFlashErrors", severity="warning", instance="a", name="badcrc_from_extstore"}', value: 1}

  - name: a durable store has one alert for being read-only, full or nearly full
    interval: 1m
    input_series:
      - {series: 'kvferry_durable_writable{pool="read-only"}', values: 0x20}
      - {series: 'kvferry_durable_full{pool="read-only"}', values: 0x20}
      - {series: 'kvferry_durable_writable{pool="full"}', values: 0x20}
      - {series: 'kvferry_durable_full{pool="full"}', values: 1x20}
      - {series: 'kvferry_durable_disk_bytes{pool="full"}', values: 100x20}
      - {series: 'kvferry_durable_room_bytes{pool="full"}', values: 0x20}
      - {series: 'kvferry_durable_disk_bytes{pool="tight"}', values: 95x20}
      - {series: 'kvferry_durable_room_bytes{pool="tight"}', values: 5x20}
      - {series: 'kvferry_durable_writable{pool="fine"}', values: 1x20}
      - {series: 'kvferry_durable_full{pool="fine"}', values: 0x20}
      - {series: 'kvferry_durable_disk_bytes{pool="fine"}', values: 85x20}
      - {series: 'kvferry_durable_room_bytes{pool="fine"}', values: 15x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDurableReadOnly", severity="critical", pool="read-only"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDurableFull", severity="critical", pool="full"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDurableNearlyFull", severity="warning", pool="tight"}', value: 1}

  - name: a durable store alerts for damage and for read errors
    interval: 1m
    input_series:
      - {series: 'kvferry_durable_damaged{pool="damaged"}', values: 1x20}
      - {series: 'kvferry_durable_read_errors_total{pool="damaged"}', values: 0+1x20}
      - {series: 'kvferry_durable_damaged{pool="unreadable"}', values: 0x20}
      - {series: 'kvferry_durable_read_errors_total{pool="unreadable"}', values: 0x15 1x4}
      - {series: 'kvferry_durable_damaged{pool="fine"}', values: 0x20}
      - {series: 'kvferry_durable_read_errors_total{pool="fine"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDurableDamaged", severity="critical", pool="damaged"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryDurableDamaged", severity="critical", pool="unreadable"}', value: 1}

  - name: a ring alerts when it has too few replicas, or none to spare after a failure
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_spare_replicas{instance="outage", request="read"}', values: 0x20}
      - {series: 'kvferry_ring_spare_replicas{instance="outage", request="write"}', values: -1x20}
      - {series: 'kvferry_ring_missing_replicas{instance="outage", datacenter="dc"}', values: 0x10 2x9}
      - {series: 'kvferry_ring_spare_replicas{instance="degraded", request="write"}', values: 0x20}
      - {series: 'kvferry_ring_missing_replicas{instance="degraded", datacenter="dc"}', values: 1x20}
      - {series: 'kvferry_ring_spare_replicas{instance="two-racks", request="write"}', values: 0x20}
      - {series: 'kvferry_ring_missing_replicas{instance="two-racks", datacenter="dc"}', values: 0x20}
      - {series: 'kvferry_ring_spare_replicas{instance="five-racks", request="write"}', values: 1x20}
      - {series: 'kvferry_ring_missing_replicas{instance="five-racks", datacenter="dc"}', values: 0x10 1x9}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingUnavailable", severity="critical", instance="outage", request="write"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingNoSpareReplica", severity="warning", instance="degraded"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingReplicaMissing", severity="warning", instance="degraded", datacenter="dc"}', value: 1}

  - name: a ring's store alerts when it evicts or nears its limit, and a limit of zero is no limit
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_store_evictions_total{instance="a"}', values: 0x10 268x9}
      - {series: 'kvferry_ring_store_bytes{instance="a"}', values: 95x20}
      - {series: 'kvferry_ring_store_limit_bytes{instance="a"}', values: 100x20}
      - {series: 'kvferry_ring_store_evictions_total{instance="b"}', values: 0x20}
      - {series: 'kvferry_ring_store_bytes{instance="b"}', values: 95x20}
      - {series: 'kvferry_ring_store_limit_bytes{instance="b"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStoreEvicting", severity="critical", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStoreNearlyFull", severity="warning", instance="a"}', value: 1}

  - name: a ring's store alerts when it is down, refuses writes or has lost its data
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_convergence_state{instance="a", state="store_down"}', values: 1x20}
      - {series: 'kvferry_ring_store_refuses_writes{instance="a"}', values: 1x20}
      - {series: 'kvferry_ring_peer_refuses_writes{instance="a", peer="b"}', values: 0x20}
      - {series: 'kvferry_ring_store_resets_total{instance="a"}', values: 0x10 1x9}
      - {series: 'kvferry_ring_convergence_state{instance="b", state="store_down"}', values: 0x20}
      - {series: 'kvferry_ring_convergence_state{instance="b", state="serving"}', values: 1x20}
      - {series: 'kvferry_ring_store_refuses_writes{instance="b"}', values: 0x20}
      - {series: 'kvferry_ring_peer_refuses_writes{instance="b", peer="a"}', values: 1x20}
      - {series: 'kvferry_ring_store_resets_total{instance="b"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStoreDown", severity="critical", instance="a", state="store_down"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStoreRefusesWrites", severity="critical", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingPeerRefusesWrites", severity="warning", instance="b", peer="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStoreLostData", severity="warning", instance="a"}', value: 1}

  - name: a lack of room for a copy alerts if it lasts
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_store_copy_shortage_bytes{instance="a"}', values: 0x10 4096x9}
      - {series: 'kvferry_ring_store_copy_shortage_bytes{instance="b"}', values: 0x17 4096x2}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingNoRoomForCopy", severity="warning", instance="a"}', value: 1}

  - name: a lack of disk space alerts at once, also if each rewrite ends it for a while
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_store_lacks_disk{instance="a"}', values: 0x17 1 0x2}
      - {series: 'kvferry_ring_store_lacks_disk{instance="b"}', values: 1x5 0x15}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingNoRoomForRewrite", severity="warning", instance="a"}', value: 1}

  - name: a lack of memory alerts if it lasts
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_store_lacks_memory{instance="a"}', values: 0x17 1x2}
      - {series: 'kvferry_ring_store_lacks_memory{instance="b"}', values: 0x19 1}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingHostOutOfMemory", severity="critical", instance="a"}', value: 1}

  - name: only the latest backup of a ring counts
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_backup_age_seconds{job="late", instance="a"}', values: 100000x20}
      - {series: 'kvferry_ring_backup_age_seconds{job="moved", instance="b"}', values: 900000x20}
      - {series: 'kvferry_ring_backup_age_seconds{job="moved", instance="c"}', values: 80000x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingBackupOverdue", severity="warning", job="late"}', value: 1}

  - name: a ring alerts if it has no backup for a day, because none has succeeded or the node that took them is gone
    interval: 4m
    input_series:
      - {series: 'kvferry_ring_convergence_state{job="never", instance="a", state="serving"}', values: 1x420}
      - {series: 'kvferry_ring_convergence_state{job="lost", instance="b", state="serving"}', values: 1x420}
      - {series: 'kvferry_ring_backup_age_seconds{job="lost", instance="c"}', values: 60x5}
      - {series: 'kvferry_ring_convergence_state{job="new", instance="d", state="serving"}', values: 1x420}
      - {series: 'kvferry_ring_convergence_state{job="new", instance="e", state="serving"}', values: 1x420}
      - {series: 'kvferry_ring_backup_age_seconds{job="new", instance="d"}', values: _x360 60x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25h
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 27h
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingBackupMissing", severity="warning", job="never"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingBackupMissing", severity="warning", job="lost"}', value: 1}

  - name: a refill alerts with its reason, and doubt alerts if it lasts
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_refills_total{instance="a", reason="clock"}', values: 0x10 1x9}
      - {series: 'kvferry_ring_refills_total{instance="a", reason="damage"}', values: 0x20}
      - {series: 'kvferry_ring_notices{instance="a", kind="doubt"}', values: 0x10 1x1 0x7}
      - {series: 'kvferry_ring_notices{instance="b", kind="doubt"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingReplicaRefilled", severity="warning", instance="a", reason="clock"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingReplicaInDoubt", severity="critical", instance="b", kind="doubt"}', value: 1}

  - name: what repair loses or cannot mend alerts, and ordinary repair does not
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_hints_total{instance="a", event="dropped"}', values: 0+1x20}
      - {series: 'kvferry_ring_unrepairable_keys{instance="a"}', values: 1x20}
      - {series: 'kvferry_ring_content_mismatches_total{instance="a"}', values: 0x10 1x9}
      - {series: 'kvferry_ring_conflicts_total{instance="a"}', values: 0x10 50x9}
      - {series: 'kvferry_ring_hints_total{instance="b", event="delivered"}', values: 0+1x20}
      - {series: 'kvferry_ring_unrepairable_keys{instance="b"}', values: 0x15 1x4}
      - {series: 'kvferry_ring_content_mismatches_total{instance="b"}', values: 0x20}
      - {series: 'kvferry_ring_conflicts_total{instance="b"}', values: 50x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingHintsLost", severity="warning", instance="a", event="dropped"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingUnrepairableKeys", severity="warning", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingContentMismatch", severity="warning", instance="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingConflicts", severity="info", instance="a"}', value: 1}

  - name: wrong clocks, refused gossip and a silent seed provider alert
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_clock_offset_seconds{peer="a"}', values: -2x20}
      - {series: 'kvferry_ring_clock_offset_seconds{peer="b"}', values: 0.5x20}
      - {series: 'kvferry_ring_gossip_events_total{event="refused_clock"}', values: 0+1x20}
      - {series: 'kvferry_ring_gossip_events_total{event="records"}', values: 0+9x20}
      - {series: 'kvferry_seed_state{instance="a", kind="up"}', values: 0x20}
      - {series: 'kvferry_seed_state{instance="b", kind="up"}', values: 1x20}
      - {series: 'kvferry_seed_state{instance="b", kind="bad_claims"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingClockOffset", severity="warning", peer="a"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingGossipRefused", severity="warning", event="refused_clock"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferrySeedProviderDown", severity="warning", instance="a", kind="up"}', value: 1}

  - name: a host that cannot be a member alerts, but a node that joins soon does not
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_notices{instance="a", kind="foreign_store"}', values: 1x20}
      - {series: 'kvferry_ring_notices{instance="a", kind="stranger"}', values: 1x20}
      - {series: 'kvferry_ring_notices{instance="a", kind="replaced"}', values: 1x20}
      - {series: 'kvferry_ring_notices{instance="a", kind="proposed"}', values: 1x20}
      - {series: 'kvferry_ring_notices{instance="a", kind="tls"}', values: 1x20}
      - {series: 'kvferry_ring_notices{instance="b", kind="foreign_store"}', values: 0x20}
      - {series: 'kvferry_ring_notices{instance="b", kind="proposed"}', values: 0x14 1x5}
      - {series: 'kvferry_ring_notices{instance="b", kind="stale_seeds"}', values: 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingForeignStore", severity="critical", instance="a", kind="foreign_store"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingStranger", severity="warning", instance="a", kind="stranger"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingNodeReplaced", severity="warning", instance="a", kind="replaced"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingMemberProposed", severity="warning", instance="a", kind="proposed"}', value: 1}
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingPeerTlsFailing", severity="warning", instance="a", kind="tls"}', value: 1}

  - name: a node outside the ring does not report the members as down
    interval: 1m
    input_series:
      - {series: 'kvferry_ring_peer_up{instance="a", peer="c"}', values: 0x5}
      - {series: 'kvferry_ring_convergence_state{instance="a", state="replaced"}', values: 1x5}
      - {series: 'kvferry_ring_peer_up{instance="b", peer="c"}', values: 0x5}
      - {series: 'kvferry_ring_convergence_state{instance="b", state="replaced"}', values: 0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertstate="firing", alertname="KvferryRingPeerDown", severity="warning", instance="b", peer="c"}', value: 1}
