kvferry_library(ring_dynomite
  DEPS base memcache resp redis_commands call backend request fanout ring_topology)
