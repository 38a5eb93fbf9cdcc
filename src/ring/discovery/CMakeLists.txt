kvferry_library(ring_discovery
  SOURCES
    claims.cc
    etcd_messages.cc
    etcd_provider.cc
    http_client.cc
    polled_provider.cc
    provider.cc
    seed_overlay.cc
  HEADERS
    claims.h
    etcd_messages.h
    etcd_provider.h
    http_client.h
    polled_provider.h
    provider.h
    seed_overlay.h
  DEPS base net memcache http backend ring_membership
  LIBS nlohmann_json::nlohmann_json
  TESTS
    claims_test.cc
    etcd_messages_test.cc
    etcd_provider_test.cc
    http_client_test.cc
    seed_overlay_test.cc)
