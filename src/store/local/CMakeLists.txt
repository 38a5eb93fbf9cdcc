kvferry_library(local DEPS base net memcache resp redis_commands call watch flash store script request pubsub)
