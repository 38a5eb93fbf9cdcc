kvferry_library(fanout
  DEPS base net memcache resp redis_commands call backend request
  TEST_DEPS pool)
