if(NOT KVFERRY_HAS_URING)
  set(unused uring_engine.cc uring_probe.cc uring_ring.cc uring_sources.cc)
endif()
kvferry_library(net
  EXCLUDE ${unused}
  DEPS base
  LIBS OpenSSL::SSL kvf_liburing PkgConfig::cares Threads::Threads)
# The replacements of the deprecated functions are missing in c-ares 1.18.
target_compile_definitions(kvf_net PRIVATE CARES_NO_DEPRECATED)
