kvferry_library(convergence_stores
  DEPS base net memcache resp redis_commands http call placement backend pool
       store local durable convergence_model)
