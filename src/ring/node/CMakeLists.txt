kvferry_library(ring_node
  SOURCES
    convergence_console.cc
    convergence_json.cc
    convergence_metrics.cc
    local_node.cc
    node_keeper.cc
    node_keeper_gossip.cc
    node_keeper_names.cc
    node_keeper_seeds.cc
    own_store.cc
    peer_options.cc
    peer_tls.cc
    ring_console.cc
    ring_info.cc
  HEADERS
    convergence_console.h
    convergence_json.h
    convergence_metrics.h
    local_node.h
    node_keeper.h
    node_plan.h
    own_store.h
    peer_options.h
    peer_tls.h
    ring_console.h
    ring_figures.h
    ring_info.h
  DEPS base net memcache redis_commands dnode call backend request pool ring_topology ring_membership ring_replication ring_peer ring_discovery convergence_model convergence_service admin
  LIBS nlohmann_json::nlohmann_json
  TESTS
    convergence_console_test.cc
    convergence_json_test.cc
    convergence_metrics_test.cc
    own_store_test.cc
    ring_info_test.cc)

# The JSON library is slow to compile, so a change to a neighbouring file should not rebuild its user.
set_source_files_properties(convergence_json.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
