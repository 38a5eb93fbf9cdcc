# Who owns which key. Pure: no sockets, no clocks; tools and the configuration room use it too.
kvferry_library(ring
  SOURCES
    bucket_types.cc
    consistency.cc
    key_hash.cc
    ring.cc
    ring_changes.cc
    token.cc
  HEADERS
    bucket_types.h
    consistency.h
    key_hash.h
    ring.h
    ring_changes.h
    token.h
  DEPS base placement
  TESTS
    bucket_types_test.cc
    consistency_test.cc
    key_hash_test.cc
    ring_changes_test.cc
    ring_test.cc
    ring_vectors_test.cc
    token_test.cc)

# Who is in the ring and how nodes tell each other. Pure as well.
kvferry_library(membership
  SOURCES
    gossip.cc
    membership.cc
    membership_merge.cc
    seeds.cc
  HEADERS
    gossip.h
    membership.h
    membership_clock.h
    membership_seats.h
    membership_snapshot.h
    membership_states.h
    phi.h
    seeds.h
  DEPS base dnode ring
  TESTS
    gossip_test.cc
    membership_merge_test.cc
    membership_test.cc
    phi_test.cc
    seeds_test.cc)

# What the file of a node says.
kvferry_library(node_config
  SOURCES
    node_config.cc
    ring_survey.cc
  HEADERS
    node_config.h
    ring_survey.h
    seed_options.h
  DEPS base ring membership
  TESTS
    node_config_test.cc
    ring_survey_test.cc)

# What becomes of requests.
kvferry_library(cluster
  SOURCES
    c_compat.cc
    decision.cc
    failure.cc
    memcache_plan.cc
    nondeterministic.cc
    quorum.cc
    reply_match.cc
    request_plan.cc
    ring_view.cc
    unanimity.cc
  HEADERS
    c_compat.h
    decision.h
    failure.h
    memcache_plan.h
    nondeterministic.h
    quorum.h
    reply_match.h
    request_plan.h
    ring_view.h
    unanimity.h
  DEPS base call ring pool memcache resp redis_commands
  TESTS
    decision_test.cc
    memcache_plan_test.cc
    quorum_cases_test.cc
    quorum_test.cc
    reply_match_test.cc
    request_plan_test.cc
    ring_fanout_test.cc
    unanimity_test.cc)

# Connections between nodes.
kvferry_library(peer
  SOURCES
    message_meter.cc
    peer_gossip_link.cc
    peer_link.cc
    peer_node.cc
    peer_service.cc
    peer_session.cc
    peer_wire.cc
    throttle.cc
  HEADERS
    message_meter.h
    peer_gossip_link.h
    peer_link.h
    peer_node.h
    peer_service.h
    peer_session.h
    peer_stats.h
    peer_wire.h
    slot_queue.h
    throttle.h
  DEPS base net dnode resp memcache redis_commands call cluster pool
  TESTS
    message_meter_test.cc
    peer_link_test.cc
    peer_service_test.cc
    peer_session_test.cc
    peer_wire_test.cc
    slot_queue_test.cc
    throttle_test.cc)

# The ring as a target of requests.
kvferry_library(coordinator
  SOURCES
    cas_queue.cc
    coordinator.cc
    pop_queue.cc
    ring_call.cc
  HEADERS
    cas_queue.h
    client_levels.h
    coordinator.h
    pop_queue.h
    ring_call.h
    ring_nodes.h
  DEPS base call cluster route
  TESTS
    coordinator_levels_test.cc
    coordinator_test.cc)

# This node on one worker: all of the above together.
kvferry_library(local_node
  SOURCES
    local_node.cc
    own_store.cc
  HEADERS
    local_node.h
    node_plan.h
    own_store.h
    ring_figures.h
  DEPS base net dnode call coordinator node_config peer pool
  TESTS
    own_store_test.cc)
