kvferry_library(memcache DEPS base)
