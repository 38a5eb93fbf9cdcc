kvferry_library(ring_peer DEPS base net memcache resp redis_commands dnode call backend ring_dynomite)
