if(NOT KVFERRY_HAS_URING)
  set(unused read_ring.cc)
endif()
kvferry_library(flash
  EXCLUDE ${unused}
  DEPS base
  LIBS kvf_liburing PkgConfig::xxhash Threads::Threads)
