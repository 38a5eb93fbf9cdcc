# The embedded store, whose items survive a restart.
#
# kvferry saves the items to the file on SIGTERM, and loads them at the next start before clients can
# connect. See docs/store.md, "Warm start".
kvferry:
  drain_timeout: 10s
  store:
    memory: 1gb
    snapshot: /var/lib/kvferry/items.snapshot
    on_bad_snapshot: start_empty
    snapshot_timeout: 2m

cache:
  protocol: store
  listen: 127.0.0.1:11211
