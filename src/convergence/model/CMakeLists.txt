kvferry_library(convergence_model
  DEPS base ring_topology
  LIBS PkgConfig::xxhash)
