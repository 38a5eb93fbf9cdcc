kvferry_library(ring_stores
  DEPS base net memcache resp redis_commands http call placement backend pool
       store script local durable ring_model
  LIBS PkgConfig::xxhash)
