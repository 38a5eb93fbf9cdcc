# A primary with two replicas. Reads prefer the replica in this proxy's zone.
catalog:
  protocol: redis
  listen: 127.0.0.1:22121
  hash: murmur
  hash_tag: "{}"
  groups:
    - {name: main, servers: [127.0.0.1:6379, 127.0.0.1:6380, 127.0.0.1:6381]}
  role_source: probe
  read: zone
  zone: east
  zones: {"127.0.0.1:6380": west, "127.0.0.1:6381": east}
  read_your_writes: 1s
