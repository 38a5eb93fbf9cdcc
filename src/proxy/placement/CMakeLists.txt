kvferry_library(placement
  DEPS base
  LIBS PkgConfig::xxhash
  TEST_DEPS backend)
