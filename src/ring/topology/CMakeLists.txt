kvferry_library(ring_topology
  DEPS base placement
  TEST_DEPS backend)
