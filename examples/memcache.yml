# kvferry's own format: a pool of memcached servers, and the embedded store on a separate port.
kvferry:
  workers: auto
  memory_limit: 512mb
  admin: {listen: 127.0.0.1:9115}
  log: {level: info}
  store: {memory: 128mb}
  drain_timeout: 10s
  watch: true

cache:
  protocol: memcache
  listen:
    - 127.0.0.1:22121
    - {address: /tmp/kvferry-cache.sock 0660, max_clients: 1000, admin: true}
  hash: xxh3
  distribution: rendezvous
  servers:
    - 127.0.0.1:11212:2 big
    - 127.0.0.1:11213 small
  timeout: 250ms
  connect_timeout: 100ms
  server_connections: 2
  preconnect: true
  check_interval: 1s
  on_down: rehash
  delete_log: ./deletes  # The pool remembers here which keys it has diverted.
  server_failure_limit: 3
  server_retry_timeout: 5s
  on_partial: element
  max_queue_bytes: 16mb
  client_idle_timeout: 5m

local:
  protocol: store
  listen: 127.0.0.1:22122
