# The default configuration of the container image: an in-memory cache without passwords.
# Mount your own file at /etc/kvferry/kvferry.yml to replace it.
kvferry:
  expand_env: true
  admin:
    listen: 0.0.0.0:9115
  store:
    memory: ${KVFERRY_MEMORY:-64mb}

local:
  protocol: store
  listen:
    - 0.0.0.0:11211
    - {address: 0.0.0.0:6379, protocol: redis}
