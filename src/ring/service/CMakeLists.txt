kvferry_library(ring_service DEPS base net memcache resp redis_commands dnode call backend request fanout pool script ring_topology ring_dynomite ring_peer ring_model ring_hints ring_engine ring_stores
  TEST_DEPS route)
