# One server for each address of a name, such as a headless Kubernetes service.
cache:
  protocol: redis
  cache: true
  listen: 127.0.0.1:22121
  hash: murmur
  hash_tag: "{}"
  timeout: 1s
  check_interval: 1s
  servers: ["dns+cache.test:7000"]
