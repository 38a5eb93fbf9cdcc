kvferry_library(ring_topology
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
    convergence_options.h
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
    token_test.cc
  TEST_DEPS backend)
