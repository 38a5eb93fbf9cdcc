kvferry_library(backend DEPS base net memcache resp redis_commands call placement)
