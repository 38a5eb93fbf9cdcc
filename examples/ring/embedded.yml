# A node that keeps its replicas in the embedded store, and needs no other server. The ring's other node is pooled.yml.
# Port 8202 serves the ring directly. On port 8204, a script chooses the consistency level of each request.
dyn_o_mite:
  rack: a
  datacenter: dc1
  tokens: '0'
  listen: 127.0.0.1:8202
  dyn_listen: 127.0.0.1:8201
  stats_listen: 127.0.0.1:8203
  convergence: on
  read_consistency: DC_ONE       # reads may be stale, unless a bucket type or the script asks for more
  dyn_seeds:
  - 127.0.0.1:8301:b:dc1:0
  store: memory
  bucket_types:
  - {name: order, read_consistency: DC_SAFE_QUORUM, write_consistency: DC_SAFE_QUORUM}
  - {name: scratch, n_val: 1}
memory:
  protocol: store
kvferry:
  store: {memory: 256mb}
  lua: {file: examples/ring/levels.lua, listen: "127.0.0.1:8204"}
