kvferry_library(placement
  DEPS base
  LIBS PkgConfig::xxhash PkgConfig::md
  TEST_DEPS backend)
