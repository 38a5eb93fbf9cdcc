# A node that shards its replicas over two Redis servers. The ring's other node is embedded.yml.
dyn_o_mite:
  rack: b
  datacenter: dc1
  tokens: '0'
  listen: 127.0.0.1:8302
  dyn_listen: 127.0.0.1:8301
  stats_listen: 127.0.0.1:8303
  convergence: on
  read_consistency: DC_ONE       # reads may be stale, unless a bucket type or the script asks for more
  dyn_seeds:
  - 127.0.0.1:8201:a:dc1:0
  store: shards
  bucket_types:
  - {name: order, read_consistency: DC_SAFE_QUORUM, write_consistency: DC_SAFE_QUORUM}
  - {name: scratch, n_val: 1}
shards:
  protocol: redis
  servers: ["127.0.0.1:6311", "127.0.0.1:6312"]
