cache:
  listen: 127.0.0.1:22121
  hash: murmur
  distribution: ketama
  timeout: 400
  check_interval: 1s
  servers:
    - 127.0.0.1:11212:1 alpha
    - 127.0.0.1:11213:1 beta
