# A node in Netflix Dynomite's format, with convergence added: rack b of datacenter dc1. Start one server for each of a1.yml, a2.yml and b1.yml.
dyn_o_mite:
  datacenter: dc1
  rack: b
  tokens: '0'
  listen: 127.0.0.3:8102
  dyn_listen: 127.0.0.3:8101
  stats_listen: 127.0.0.3:22222
  convergence: on
  data_store: 0
  servers:
  - 127.0.0.3:6379:1
  dyn_seeds:
  - 127.0.0.1:8101:a:dc1:0
  - 127.0.0.2:8101:a:dc1:2147483648
