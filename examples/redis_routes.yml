# Routes for Redis clients: one port in front of two caches.
#
#   session:...  a pool that fails over to a spare pool
#   cart:...     stored in both pools for at most an hour; read from the first
#   v1:...       the prefix v1: of old clients is rewritten to v2:
#   others       the pool `main`; 5 % of the writes are also mirrored to `next` in the background
kvferry:
  routes:
    - name: front
      listen: 127.0.0.1:22123
      protocol: redis
      map:
        "session:": { failover: { children: [main, next], wait: 200ms } }
        "cart:": { readwrite: { read: main, write: { allsync: { children: [main, next], ttl: 3600 } } } }
        "v1:": { rename: { child: main, to: "v2:" } }
      default: { split: { child_a: main, child_b: next, percent: 5, writes_only: true } }

main:
  protocol: redis
  cache: true
  hash: murmur
  hash_tag: "{}"
  check_interval: 1s
  delete_log: ./deletes  # The pool remembers here which keys it has diverted.
  servers: ["127.0.0.1:6379 one"]
next:
  protocol: redis
  cache: true
  hash: murmur
  hash_tag: "{}"
  check_interval: 1s
  servers: ["127.0.0.1:6380 two"]
