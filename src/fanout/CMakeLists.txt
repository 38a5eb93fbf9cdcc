kvferry_library(fanout
  SOURCES
    merge_text.cc
    multiget.cc
    multigets.cc
    redis_divider.cc
    redis_merge.cc
    redis_parts.cc
    split_get.cc
  HEADERS
    merge_failure.h
    merge_limit.h
    merge_text.h
    multiget.h
    multigets.h
    redis_divider.h
    redis_merge.h
    redis_parts.h
    room.h
    split_get.h
  DEPS base net memcache resp redis_commands call backend request
  TESTS
    merge_failure_test.cc
    multiget_test.cc
    redis_merge_test.cc
    redis_parts_test.cc
  TEST_DEPS pool)
