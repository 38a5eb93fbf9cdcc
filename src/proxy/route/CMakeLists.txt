kvferry_library(route DEPS base net memcache resp redis_commands http call store placement request fanout pool local)
