# Two primaries that Sentinels monitor. Keys are sharded by master name.
sessions:
  protocol: redis_sentinel
  listen: 127.0.0.1:22121
  hash: murmur
  hash_tag: "{}"
  timeout: 1s
  sentinels: [127.0.0.1:26379, 127.0.0.1:26380, 127.0.0.1:26381]
  masters: [one, two]
