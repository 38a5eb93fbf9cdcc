# One node of a ring of three racks: rack-a.yml, rack-b.yml and rack-c.yml. It needs no other server.
ring:
  datacenter: dc1
  rack: a
  tokens: '0'
  listen: 127.0.0.1:8502         # for clients
  dyn_listen: 127.0.0.1:8501     # for the other nodes
  stats_listen: 127.0.0.1:8503   # for operators
  dyn_seeds:                     # the other nodes, as host:port:rack:datacenter:tokens
  - 127.0.0.1:8511:b:dc1:0
  - 127.0.0.1:8521:c:dc1:0
  convergence: on
  read_consistency: DC_QUORUM
  write_consistency: DC_QUORUM
  store: memory
memory:
  protocol: store
