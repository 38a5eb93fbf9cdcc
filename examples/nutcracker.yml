# A twemproxy configuration. It runs unchanged under both programs.

# Ketama with named servers. The names determine placement, so a server can change its address.
sessions:
  listen: 127.0.0.1:22121
  hash: murmur
  distribution: ketama
  timeout: 400
  auto_eject_hosts: true
  server_retry_timeout: 2000
  server_failure_limit: 1
  servers:
   - 127.0.0.1:11212:1 s1
   - 127.0.0.1:11213:1 s2
   - 127.0.0.1:11214:2 s3

# Modula with a hash tag: only the 42 of user:{42}:name is hashed.
users:
  listen: 127.0.0.1:22122
  hash: murmur
  hash_tag: "{}"
  distribution: modula
  timeout: 400
  backlog: 1024
  preconnect: true
  servers:
   - 127.0.0.1:11212:3 127.0.0.1:11212
   - 127.0.0.1:11213:1 127.0.0.1:11213

# Random: each request goes to a random server.
scratch:
  listen: 127.0.0.1:22123
  distribution: random
  timeout: 100
  tcpkeepalive: true
  servers:
   - 127.0.0.1:11212:1 127.0.0.1:11212
   - 127.0.0.1:11213:1 127.0.0.1:11213

# Clients connect through a Unix socket.
local:
  listen: /tmp/kvferry-local.sock 0660
  hash: hsieh
  distribution: ketama
  timeout: 1000
  server_connections: 2
  servers:
   - 127.0.0.1:11212:1 127.0.0.1:11212
   - 127.0.0.1:11213:1 127.0.0.1:11213
