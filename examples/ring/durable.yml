# A replicated, durable key-value store of three nodes that need no other server. Start it once each with NODE=1, 2 and 3.
# Redis clients connect to port 8602 of 127.0.0.1, 127.0.0.2 or 127.0.0.3.
ring:
  datacenter: dc1
  rack: rack${NODE:-1}
  tokens: '0'
  listen: 127.0.0.${NODE:-1}:8602
  dyn_listen: 127.0.0.${NODE:-1}:8601
  stats_listen: 127.0.0.${NODE:-1}:8603
  dyn_seeds:                     # a node may be among its own seeds
  - 127.0.0.1:8601:rack1:dc1:0
  - 127.0.0.2:8601:rack2:dc1:0
  - 127.0.0.3:8601:rack3:dc1:0
  convergence: on
  read_consistency: DC_QUORUM
  write_consistency: DC_QUORUM
  durable: ${DATA:-.}/node${NODE:-1}
  hint_dir: ${DATA:-.}/hints${NODE:-1}
kvferry:
  expand_env: true
