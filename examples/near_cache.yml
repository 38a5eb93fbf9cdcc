# Hot keys: a near cache and request coalescing reduce the reads that reach the servers.
#
#   hot:...    cached for up to 2 seconds; a single read refreshes an expired value
#   live:...   not cached, but concurrent identical reads are sent once
#   others     the pool `main`
#
# A write through this port is visible to the next read. Other writes are visible after at most 2
# seconds. When the cache reaches `memory`, it evicts old values.
kvferry:
  routes:
    - name: front
      listen: 127.0.0.1:22122
      map:
        "hot:": { nearcache: { child: { coalesce: { child: main } }, ttl: 2s, max_value: 64kb, memory: 256mb } }
        "live:": { coalesce: { child: main } }
      default: main

main:
  protocol: memcache
  hash: murmur
  check_interval: 1s
  servers: ["127.0.0.1:11212 one"]
