if(NOT KVFERRY_HAS_ROCKSDB)
  set(unused engine/rocksdb_api.cc engine/rocksdb_tables.cc)
endif()
kvferry_library(durable
  EXCLUDE ${unused}
  DEPS base net memcache resp redis_commands call watch pubsub store script request local
  LIBS PkgConfig::xxhash kvf_rocksdb_api)
