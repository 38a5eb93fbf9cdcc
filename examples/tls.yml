# TLS on both sides: clients need a certificate from our CA, and each server's certificate must match its name.
#
# Paths are relative to kvferry's working directory. After replacing the files, send SIGHUP to use them for new connections.
cache:
  dialect: kvferry
  listen:
    - address: 127.0.0.1:22125
      tls:
        cert: certs/proxy.crt
        key: certs/proxy.key
        ca: certs/ca.crt
        verify: required
    # A second listener without TLS, for local programs.
    - /tmp/kvferry-tls.sock
  hash: murmur
  check_interval: 1s
  servers:
    - cache1.example:11211
    - cache2.example:11211
  tls:
    ca: certs/ca.crt
    min_version: 1.3
