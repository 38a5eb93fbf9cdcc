# Two independent Redis servers.
sessions:
  protocol: redis
  listen: 127.0.0.1:22121
  hash: murmur
  hash_tag: "{}"
  timeout: 400ms
  check_interval: 1s
  servers:
    - 127.0.0.1:6379:1 one
    - 127.0.0.1:6380:1 two
