# Redis users with passwords and permissions. The rules are those of ACL SETUSER.
# A password can also come from a file or a variable: >file:/etc/kvferry/shop.pw, >env:SHOP_PASSWORD.
kvferry:
  users:
    - user default off
    - user shop on >shop-secret ~shop:* &shop:* +@all -@dangerous -@scripting
    - user report on >report-secret allkeys +@read role=read rps=1000 pool=copies
    - user ops on >ops-secret allkeys allchannels +@all role=admin

shop:
  protocol: redis
  listen: 127.0.0.1:22123
  handshake_timeout: 5s
  hash: murmur
  hash_tag: "{}"
  check_interval: 1s
  servers:
    - 127.0.0.1:6379:1 127.0.0.1:6379
    - 127.0.0.1:6380:1 127.0.0.1:6380

copies:
  protocol: redis
  listen: {address: 127.0.0.1:22124, deny: ["@write", publish]}
  hash: murmur
  hash_tag: "{}"
  check_interval: 1s
  servers:
    - 127.0.0.1:6381:1 127.0.0.1:6381
    - 127.0.0.1:6382:1 127.0.0.1:6382
