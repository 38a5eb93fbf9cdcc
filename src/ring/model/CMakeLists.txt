kvferry_library(ring_model
  DEPS base ring_topology
  LIBS PkgConfig::xxhash)
