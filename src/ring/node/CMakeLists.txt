kvferry_library(ring_node
  DEPS base net memcache redis_commands dnode call backend request fanout pool ring_topology ring_gossip ring_dynomite ring_peer ring_discovery ring_model ring_stores ring_service admin
  LIBS nlohmann_json::nlohmann_json)

# The JSON library is slow to compile, so a change to a neighbouring file should not rebuild its user.
set_source_files_properties(convergence_json.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
