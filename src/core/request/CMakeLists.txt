kvferry_library(request
  DEPS base memcache resp redis_commands call
  TEST_DEPS net route)
