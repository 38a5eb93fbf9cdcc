# Redis: a pool of two servers in twemproxy's form, a pool in kvferry's own format with databases, and the embedded store for both protocols.
sessions:
  listen: 127.0.0.1:22121
  redis: true
  hash: murmur
  hash_tag: "{}"
  distribution: ketama
  timeout: 400
  check_interval: 1s
  servers:
    - 127.0.0.1:6379:1 one
    - 127.0.0.1:6380:1 two

queues:
  protocol: redis
  listen: 127.0.0.1:22122
  databases: 4
  same_slot: strict
  hash: murmur
  hash_tag: "{}"
  timeout: 1s
  check_interval: 1s
  on_down: keep
  servers:
    - 127.0.0.1:6381:1 127.0.0.1:6381
    - 127.0.0.1:6382:1 127.0.0.1:6382

local:
  protocol: store
  listen:
    - 127.0.0.1:11211
    - {address: 127.0.0.1:11212, protocol: redis}
