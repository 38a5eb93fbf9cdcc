kvferry_library(store
  DEPS base flash
  LIBS PkgConfig::xxhash)
