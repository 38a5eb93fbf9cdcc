cache:
  listen: 127.0.0.1:22121
  hash: murmur
  distribution: ketama
  timeout: 400
  check_interval: 1s
  auto_eject_hosts: true
  server_failure_limit: 2
  servers:
    - 127.0.0.1:11212:1 alpha
    - 127.0.0.1:11213:1 beta
