# A Redis Cluster behind one port. The servers are seeds: kvferry asks them for the other nodes.
users:
  protocol: redis_cluster
  listen: 127.0.0.1:22121
  timeout: 1s
  servers: [127.0.0.1:7000, 127.0.0.1:7001, 127.0.0.1:7002]
