kvferry_library(placement
  SOURCES
    hash_blockwise.cc
    hash_crc.cc
    hash_md5.cc
    hash_ring.cc
    key_hash.cc
    placement.cc
    ring_points.cc
    server_label.cc
    spread_hash.cc
  HEADERS
    hash_blockwise.h
    hash_bytewise.h
    hash_crc.h
    hash_md5.h
    hash_range.h
    hash_ring.h
    key_hash.h
    little_endian.h
    placement.h
    placement_options.h
    ring_points.h
    server_label.h
    server_options.h
    spread_hash.h
  DEPS base
  LIBS PkgConfig::xxhash
  TESTS
    hash_ring_test.cc
    key_hash_test.cc
    libmemcached_test.cc
    memcached_proxy_placement_test.cc
    placement_test.cc
    placement_vectors_test.cc
    ring_points_test.cc
    server_label_test.cc
  TEST_DEPS backend)
