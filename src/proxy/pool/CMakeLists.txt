kvferry_library(pool
  DEPS base net memcache resp redis_commands call pubsub placement backend request fanout
  LIBS OpenSSL::Crypto)
