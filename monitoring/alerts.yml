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
          description: >-
            Run kvferry check to find the file, replace it, and reload; for seeds, restart instead. For a ring's peers,
            kvferry ring init --from DIR --out NEW writes a new node.crt and node.key for each host, but keeps the CA.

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

      - alert: KvferryClientsRefused
        expr: rate(kvferry_request_errors_total{kind=~"memory|login|denied|output_limit|stalled_client"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Listener {{ $labels.listener }} on {{ $labels.instance }} keeps refusing or disconnecting clients ({{ $labels.kind }}).
          description: The troubleshooting table in docs/monitoring.md explains each kind.

      - alert: KvferryRedisRefusesRequests
        expr: rate(kvferry_redis_errors_total{code=~"OOM|MISCONF|READONLY|NOREPLICAS|MASTERDOWN|CLUSTERDOWN|LOADING|BUSY"}[2m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Requests to {{ $labels.listener }} on {{ $labels.instance }} are refused with {{ $labels.code }}.
          description: A server answers, but cannot serve. Check its memory, disk and replication.

      # The other kinds are left out, because probes and port scans cause them.
      - alert: KvferryTlsFailures
        expr: rate(kvferry_tls_failures_total{kind=~"verify|alert|version"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: TLS handshakes of {{ $labels.instance }} with a {{ $labels.peer }} keep failing ({{ $labels.kind }}).
          description: The log has the reason. Check certificates, CAs and versions.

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

      # Placements differ for a short time whenever a new file is rolled out.
      - alert: KvferryPlacementsDiffer
        expr: count by (job, pool) (count by (job, pool, digest) (kvferry_pool_placement_info)) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The proxies of {{ $labels.job }} have {{ $value }} different placements of pool {{ $labels.pool }}.
          description: >-
            They send some keys to different servers, so clients miss each other's writes. kvferry_pool_placement_info shows
            which instances differ. Give them the same file, and reload.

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

      - alert: KvferryBackendFailing
        expr: |
          sum without (kind) (rate(kvferry_backend_errors_total[5m])) / rate(kvferry_backend_requests_total[5m]) > 0.05
            and sum without (state) (kvferry_backend_state{state="up"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests of {{ $labels.instance }} to backend {{ $labels.backend }} of pool {{ $labels.pool }} fail, although it is up.
          description: kvferry_backend_errors_total shows how they fail. Look for timeouts and full queues.

      - alert: KvferryCircuitOpen
        expr: kvferry_backend_circuit_open == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The circuit breaker of {{ $labels.instance }} refuses requests to backend {{ $labels.backend }} of pool {{ $labels.pool }}.
          description: The backend is slow or overloaded. kvferry uses it again once trial requests succeed.

      - alert: KvferryScriptBackendDown
        expr: kvferry_script_backend_bad_links > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Backend {{ $labels.backend }} of a Lua script is marked bad on {{ $labels.instance }}.
          description: Check the server and the network path to it.

      - alert: KvferryShardWithoutPrimary
        expr: kvferry_topology_shards_without_primary > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Pool {{ $labels.pool }} on {{ $labels.instance }} has a shard without a primary.
          description: Writes to its keys fail. /topology.json names the shard.

      # A pool that has no replicas by design does not alert.
      - alert: KvferryShardWithoutReplica
        expr: kvferry_topology_shards_without_replica > 0 and (kvferry_topology_replicas > 0 or kvferry_topology_servers_down > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Pool {{ $labels.pool }} on {{ $labels.instance }} has a shard without a usable replica.
          description: One more failure would be an outage. Restore or replace the failed servers.

      - alert: KvferryReplicaUnusable
        expr: kvferry_topology_replicas_unusable > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Pool {{ $labels.pool }} on {{ $labels.instance }} has a replica that is down, loading or behind.
          description: /topology.json has each replica's problem.

      - alert: KvferrySentinelDown
        expr: kvferry_topology_sentinels_down > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a Sentinel of pool {{ $labels.pool }}."
          description: A failover needs a majority of the Sentinels. Start the missing ones, or run SENTINEL RESET if they are gone for good.

      - alert: KvferryPubsubGaps
        expr: increase(kvferry_pubsub_gaps_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Subscribers of pool {{ $labels.pool }} on {{ $labels.instance }} may have missed messages.
          description: A subscription lost its server, or moved. Check the backend's client-output-buffer-limit.

  - name: kvferry-stores
    rules:
      - alert: KvferryStoreEvicting
        expr: rate(kvferry_store_value{name=~"evictions|extstore_objects_evicted"}[15m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: The embedded store on {{ $labels.instance }} evicts items ({{ $labels.name }}).
          description: That is normal for a cache. If the items must stay, give the store more room, or use a durable store.

      - alert: KvferryStoreOutOfMemory
        expr: rate(kvferry_store_value{name="store_no_memory"}[2m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The embedded store on {{ $labels.instance }} refuses writes for lack of memory.
          description: Raise its memory, or allow evictions.

      - alert: KvferryFlashFailing
        expr: kvferry_store_value{name="extstore_failing"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The flash tier's disk on {{ $labels.instance }} is failing.
          description: Values on it may be lost, and memory alone holds new ones. The log has the error.

      - alert: KvferryFlashStalled
        expr: kvferry_store_value{name="extstore_stalled"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The flash tier's disk on {{ $labels.instance }} makes no progress.
          description: Writes evict items meanwhile. Check the disk.

      - alert: KvferryFlashErrors
        expr: increase(kvferry_store_value{name=~"extstore_read_errors|extstore_write_errors|badcrc_from_extstore"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The flash tier on {{ $labels.instance }} loses values to disk errors ({{ $labels.name }}).
          description: Check the disk.

      - alert: KvferryDurableReadOnly
        expr: kvferry_durable_writable == 0 unless kvferry_durable_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Durable store {{ $labels.pool }} on {{ $labels.instance }} refuses writes.
          description: The log has the cause and the remedy.

      - alert: KvferryDurableFull
        expr: kvferry_durable_full == 1
        labels: {severity: critical}
        annotations:
          summary: Durable store {{ $labels.pool }} on {{ $labels.instance }} is full.
          description: It refuses writes that add data. Delete keys, or enlarge its volume.

      - alert: KvferryDurableNearlyFull
        expr: kvferry_durable_disk_bytes / (kvferry_durable_disk_bytes + kvferry_durable_room_bytes) > 0.9 unless kvferry_durable_full == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Durable store {{ $labels.pool }} on {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its room.
          description: Delete keys, or enlarge its volume, before it refuses writes.

      - alert: KvferryDurableDamaged
        expr: kvferry_durable_damaged == 1 or increase(kvferry_durable_read_errors_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Durable store {{ $labels.pool }} on {{ $labels.instance }} has damaged or unreadable data.
          description: Check the disk. A ring node refills itself, as `kvferry ring status` shows. Otherwise restore a backup.

  - name: kvferry-ring
    rules:
      # A node outside the ring reports healthy members as down. Its own state has another alert.
      - alert: KvferryRingPeerDown
        expr: kvferry_ring_peer_up == 0 unless ignoring (peer, state) kvferry_ring_convergence_state{state=~"foreign|replaced|proposed"} == 1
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

      - alert: KvferryRingRangeWithoutLeader
        expr: count without (range) (max without (replica) (kvferry_ring_range_leader) == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Ring node {{ $labels.instance }} has no leader for {{ $value }} of its ranges.
          description: An election needs a majority of the replicas. `kvferry ring status` names the failed ones.

      # Under load a healthy follower is always a few entries behind.
      - alert: KvferryRingFollowerBehind
        expr: count without (range) (kvferry_ring_range_behind_entries > 1000 or kvferry_ring_range_copying == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that {{ $labels.replica }} stays behind the leader in {{ $value }} ranges."
          description: That replica does not help to commit writes. Check its log, its store and its network.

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

      - alert: KvferryRingUnavailable
        expr: kvferry_ring_spare_replicas < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Ring node {{ $labels.instance }} has too few replicas to serve every {{ $labels.request }}.
          description: Bring the failed nodes back. `kvferry ring status` names them.

      # A ring of one or two racks has no spare replica even when it is whole.
      - alert: KvferryRingNoSpareReplica
        expr: min without (request) (kvferry_ring_spare_replicas) == 0 and max without (datacenter) (kvferry_ring_missing_replicas) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One more failure would stop requests on ring node {{ $labels.instance }}.
          description: Stop no other node until the failed ones are back.

      - alert: KvferryRingReplicaMissing
        expr: kvferry_ring_missing_replicas > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} misses replicas in datacenter {{ $labels.datacenter }}.
          description: A node is down or recovering, or its store has failed or is full.

      - alert: KvferryRingStoreDown
        expr: kvferry_ring_convergence_state{state="store_down"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Ring node {{ $labels.instance }} cannot reach its store.
          description: Start the store again. The node then catches up by itself.

      - alert: KvferryRingStoreEvicting
        expr: increase(kvferry_ring_store_evictions_total[30m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The store of ring node {{ $labels.instance }} evicts the ring's keys.
          description: Give the stores more memory, or add nodes. If the ring is meant as a cache, remove this rule and the next.

      - alert: KvferryRingStoreNearlyFull
        expr: kvferry_ring_store_bytes / (kvferry_ring_store_limit_bytes > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The store of ring node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit.
          description: At the limit it evicts keys or refuses writes. Give it more room, or add nodes.

      - alert: KvferryRingNoRoomForCopy
        expr: kvferry_ring_store_copy_shortage_bytes > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} lacks {{ $value | humanize1024 }}B of memory for a second copy of a large key.
          description: A backup fails, and a replica that has to copy the key cannot heal. `kvferry ring status` names the key and the remedy.

      - alert: KvferryRingNoRoomForRewrite
        expr: max_over_time(kvferry_ring_store_lacks_disk[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: The server of ring node {{ $labels.instance }} cannot rewrite its append-only file, or soon will not.
          description: All servers of the ring exit when their volumes are full. `kvferry ring status` says how much space to add.

      - alert: KvferryRingHostOutOfMemory
        expr: kvferry_ring_store_lacks_memory == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The host or container of ring node {{ $labels.instance }} has nearly no memory left.
          description: All replicas fill together, so the kernel would kill all their servers. Add memory, or set a lower `maxmemory`.

      # Give each ring its own job.
      - alert: KvferryRingBackupOverdue
        expr: min by (job) (kvferry_ring_backup_age_seconds) > 26 * 3600
        labels: {severity: warning}
        annotations:
          summary: The last backup of ring {{ $labels.job }} is {{ $value | humanizeDuration }} old.
          description: Read `journalctl -u kvferry-backup` on the host that takes the backups, or the log of the backup job.

      # A node exports the age only after a backup through it has succeeded. Delete this rule if your rings need no backups.
      - alert: KvferryRingBackupMissing
        expr: group by (job) (kvferry_ring_convergence_state) unless group by (job) (kvferry_ring_backup_age_seconds)
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: No node of ring {{ $labels.job }} knows of a backup.
          description: Set up backups, or read `journalctl -u kvferry-backup` on the host that takes them, or the log of the backup job.

      - alert: KvferryRingStoreRefusesWrites
        expr: kvferry_ring_store_refuses_writes == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The store of ring node {{ $labels.instance }} refuses writes.
          description: It is full or read-only. `kvferry ring status` has its error.

      - alert: KvferryRingPeerRefusesWrites
        expr: kvferry_ring_peer_refuses_writes == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that the store of ring node {{ $labels.peer }} refuses writes."
          description: That replica does not count towards a quorum of writes. Free space in its store.

      - alert: KvferryRingStoreLostData
        expr: increase(kvferry_ring_store_resets_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The store of ring node {{ $labels.instance }} has lost its data.
          description: The node copies it back from the other replicas. Find out why the store was restarted or flushed.

      - alert: KvferryRingReplicaRefilled
        expr: increase(kvferry_ring_refills_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} has doubted its store, and copies it anew ({{ $labels.reason }}).
          description: The node needs no help for that, but the cause does. Check its disk, its clock, and what writes to its store.

      - alert: KvferryRingReplicaInDoubt
        expr: kvferry_ring_notices{kind="doubt"} > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Ring node {{ $labels.instance }} reports a node that doubts its store.
          description: Run `kvferry ring status` on that node, which gives the reason, and says whether it waits for your decision.

      - alert: KvferryRingHintsLost
        expr: increase(kvferry_ring_hints_total{event=~"dropped|disk_error"}[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} loses hints ({{ $labels.event }}).
          description: Failed nodes will catch up more slowly. Check hint_store_max_bytes and the disk.

      - alert: KvferryRingUnrepairableKeys
        expr: kvferry_ring_unrepairable_keys > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} cannot repair {{ $value }} keys.
          description: Raise repair_value_max, run equal server versions, or delete the keys.

      - alert: KvferryRingContentMismatch
        expr: increase(kvferry_ring_content_mismatches_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} found replicas that differ at the same version.
          description: Unless a server with streams has restarted, find what writes to a store directly, and run `kvferry ring scrub`.

      - alert: KvferryRingConflicts
        expr: increase(kvferry_ring_conflicts_total[30m]) > 0
        labels: {severity: info}
        annotations:
          summary: Concurrent writes may have replaced each other on ring node {{ $labels.instance }}.
          description: Of concurrent writes to one key, only one survives. Write each key from one datacenter if that matters.

      - alert: KvferryRingClockOffset
        expr: abs(kvferry_ring_clock_offset_seconds) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clocks of {{ $labels.instance }} and ring node {{ $labels.peer }} differ by {{ $value | humanizeDuration }}.
          description: Synchronise the nodes' clocks, which decide expiry and the order of concurrent writes.

      - alert: KvferryRingGossipRefused
        expr: increase(kvferry_ring_gossip_events_total{event=~"tokens_lost|refused_.*"}[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} refuses gossip, or has lost a token ({{ $labels.event }}).
          description: The nodes may disagree about the ring. Check their clocks, datacenters and tokens.

      - alert: KvferryRingForeignStore
        expr: kvferry_ring_notices{kind="foreign_store"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Ring node {{ $labels.instance }} reports a node whose store belongs to another ring.
          description: >-
            `kvferry ring status` names the node, which neither uses nor changes that store.
            Stop it, give it an empty store and start it again, or correct its seeds.

      - alert: KvferryRingStranger
        expr: kvferry_ring_notices{kind="stranger"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} is in contact with a node of another ring.
          description: >-
            `kvferry ring status` names the host. Correct the seeds, or stop that node and give it an empty store.
            If it only runs an earlier release, upgrade it.

      - alert: KvferryRingNodeReplaced
        expr: kvferry_ring_notices{kind="replaced"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} reports a node that has been replaced and still runs.
          description: >-
            `kvferry ring status` names the host. Stop it. To give it its place back instead,
            stop its successor and run `kvferry ring join` on the replaced host.

      # Every new node is proposed for a short time.
      - alert: KvferryRingMemberProposed
        expr: kvferry_ring_notices{kind="proposed"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} reports a proposed member that does not answer or cannot join.
          description: >-
            `kvferry ring status` names the host and the cause. Start the node or correct its seed.
            If it runs already, add it with `kvferry ring add`, or stop it.

      - alert: KvferryRingPeerTlsFailing
        expr: kvferry_ring_notices{kind="tls"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Ring node {{ $labels.instance }} cannot complete the TLS handshake with a member.
          description: >-
            `kvferry ring status` names the member, and the logs of both nodes have the reason.
            Renew the certificate that has expired or has another CA.

      - alert: KvferrySeedProviderDown
        expr: kvferry_seed_state{kind="up"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The seed provider of ring node {{ $labels.instance }} does not answer.
          description: The node keeps its last known peers, and would miss changes of the ring. The log has the error.
