# A node of a ring that claims its token in etcd and finds the others there; see docs/reference/ring.md.
# Other nodes differ in their addresses, and in rack or tokens.
dyn_o_mite:
  datacenter: dc1
  rack: a
  tokens: '0'
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  stats_listen: 127.0.0.1:22222
  convergence: on
  servers:
  - 127.0.0.1:6379:1
  dyn_seed_provider: etcd_provider
  dyn_seed_options:
    endpoints: ['http://127.0.0.1:2379']
