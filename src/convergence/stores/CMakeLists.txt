kvferry_library(convergence_stores
  DEPS base net memcache resp redis_commands http call placement backend pool
       durable convergence_model
  TEST_DEPS local store)
