kvferry_library(convergence_model
  SOURCES
    node_state.cc
    place_set.cc
    version.cc
  HEADERS
    codec.h
    environment.h
    hybrid_clock.h
    messages.h
    node_state.h
    place_set.h
    report.h
    settings.h
    store.h
    version.h
  DEPS base ring_topology
  LIBS PkgConfig::xxhash
  TESTS
    codec_test.cc
    hybrid_clock_test.cc
    node_state_test.cc
    place_set_test.cc
    version_test.cc)
