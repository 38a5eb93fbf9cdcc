# The configuration of kvferry.service; see kvferry.yml(5) and /usr/share/doc/kvferry/examples.
# After a change, run `systemctl reload kvferry`.
kvferry:
  # A new package takes over through this socket. With another path, it restarts the service instead.
  takeover_socket: /run/kvferry/takeover.sock
  admin:
    listen: 127.0.0.1:9115
  log:
    file: /var/log/kvferry/kvferry.log
  store:
    memory: 64mb
    # Keep the items over a restart:
    # snapshot: /var/lib/kvferry/store.snapshot

# An in-memory cache. Its ports differ from those of memcached and Redis, which may run on this machine too.
local:
  protocol: store
  listen:
    - 127.0.0.1:11311
    - {address: 127.0.0.1:6479, protocol: redis}

# A proxy for two memcached servers. For Redis servers, write `protocol: redis` and add `hash_tag: "{}"`.
# cache:
#   protocol: memcache
#   listen: 127.0.0.1:22121
#   hash: murmur
#   timeout: 400ms
#   check_interval: 1s
#   servers:
#     - 10.0.0.1:11211:1 cache1
#     - 10.0.0.2:11211:1 cache2
