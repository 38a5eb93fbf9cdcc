kvferry_library(memcache_binary DEPS base memcache)
