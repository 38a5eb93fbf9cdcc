kvferry_library(observe
  DEPS base memcache redis_commands call
  LIBS PkgConfig::xxhash)
