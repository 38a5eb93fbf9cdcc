# The configuration of each node in compose.yaml.
kvferry:
  expand_env: true
  admin:
    listen: 0.0.0.0:9115
    token: env:ADMIN_TOKEN
  users:
    - "user default on >env:CLIENT_PASSWORD allkeys allchannels +@all role=admin"

ring:
  datacenter: dc1
  rack: ${RACK}
  tokens: '0'
  listen: 0.0.0.0:8102
  sentinel_listen: 0.0.0.0:8103
  primary_listen: 0.0.0.0:8104
  dyn_listen: 0.0.0.0:8101
  stats_listen: 127.0.0.1:22222  # docker compose exec node-a kvferry ring status
  dyn_seeds:
    - node-a:8101:a:dc1:0
    - node-b:8101:b:dc1:0
    - node-c:8101:c:dc1:0
  hash: murmur
  hash_tag: "{}"
  convergence: on
  read_consistency: DC_QUORUM
  write_consistency: DC_QUORUM
  peer_tls_cert: /run/secrets/peer-cert
  peer_tls_key: /run/secrets/peer-key
  peer_tls_ca: /run/secrets/peer-cert  # The certificate is its own authority.
  hint_dir: /var/lib/kvferry/hints
  managed: /var/lib/kvferry/data
