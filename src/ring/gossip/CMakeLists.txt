kvferry_library(ring_gossip
  DEPS base dnode ring_topology
  TEST_DEPS backend)
