kvferry_library(pool
  DEPS base net memcache resp redis_commands call placement backend fanout
  LIBS OpenSSL::Crypto)
