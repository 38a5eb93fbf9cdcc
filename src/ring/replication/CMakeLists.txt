kvferry_library(ring_replication
  DEPS base memcache resp redis_commands call backend request fanout ring_topology
  TEST_DEPS route)
