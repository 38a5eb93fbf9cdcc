kvferry_library(durable
  DEPS base net memcache resp redis_commands call watch store request local
  LIBS PkgConfig::xxhash kvf_rocksdb_api)
