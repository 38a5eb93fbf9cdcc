kvferry_library(ring_membership
  DEPS base dnode ring_topology
  TEST_DEPS backend)
