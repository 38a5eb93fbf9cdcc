kvferry_library(ring_discovery
  DEPS base net memcache http backend ring_gossip
  LIBS nlohmann_json::nlohmann_json)
