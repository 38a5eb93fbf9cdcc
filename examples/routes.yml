# Native routes: one port serves several pools. The key's prefix selects the route, without any script.
#
#   sess:...   the local zone, with failover to the other zone
#   user:...   written to both zones for at most an hour, and read from the faster one
#   batch:...  at most 1,000 requests per second across all workers; the rest are misses
#   others     the pool `main`; while it is down, a small local gutter store with a TTL of 10 seconds
kvferry:
  routes:
    - name: front
      listen: 127.0.0.1:22122
      map:
        "sess:": { failover: { children: { east: main, west: other }, local_zone: east } }
        "user:": { commands: { get: { allfastest: { children: [main, other], miss: true, ttl: 3600 } },
                               all: { allsync: { children: [main, other], ttl: 3600 } } } }
        "batch:": { ratelim: { child: main, limit: 1000, fillrate: 1000, global: true } }
      default:
        commands:
          set: { failover: { children: [main, { ttl: { child: gutter, ttl: 10 } }] } }
          all: { failover: { children: [main, gutter] } }

main:
  protocol: memcache
  hash: murmur
  check_interval: 1s
  delete_log: ./deletes  # The pool remembers here which keys it has diverted.
  servers: ["127.0.0.1:11212 one"]
other:
  protocol: memcache
  hash: murmur
  check_interval: 1s
  servers: ["127.0.0.1:11213 two"]
gutter:
  protocol: store
