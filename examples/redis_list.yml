# Two independent Redis servers. This is also a valid twemproxy file.
sessions:
  listen: 127.0.0.1:22121
  redis: true
  hash: murmur
  hash_tag: "{}"
  distribution: ketama
  timeout: 400
  servers:
    - 127.0.0.1:6379:1 one
    - 127.0.0.1:6380:1 two
