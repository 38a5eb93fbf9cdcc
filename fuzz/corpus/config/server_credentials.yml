a:
  protocol: redis
  listen: 127.0.0.1:1
  servers: [10.0.0.1:6379 one, 10.0.0.2:6379]
  client_max_age: 1h
  server_auth: env:A
  server_credentials:
    - {match: one, user: u, password: env:B}
    - {match: 10.0.0.0/8, tls: {sni: n}}
