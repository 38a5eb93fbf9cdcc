kvferry_library(request
  DEPS base memcache resp redis_commands call store
  TEST_DEPS net route)
