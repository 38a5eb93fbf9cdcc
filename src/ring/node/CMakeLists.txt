kvferry_library(ring_node
  DEPS base net memcache redis_commands dnode call backend request fanout pool ring_topology ring_gossip ring_dynomite ring_peer ring_discovery ring_model ring_stores ring_service admin
  LIBS nlohmann_json::nlohmann_json)
