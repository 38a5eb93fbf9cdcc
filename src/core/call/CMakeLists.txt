kvferry_library(call DEPS base memcache resp redis_commands)
