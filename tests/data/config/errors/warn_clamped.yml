alpha:
  listen: 127.0.0.1:22121
  timeout: 99999999
  backlog: 65536
  server_connections: 100
  server_failure_limit: 0
  server_retry_timeout: 0
  servers:
    - 10.0.0.1:11211:1
