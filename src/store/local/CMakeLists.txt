kvferry_library(local DEPS base net memcache resp redis_commands call watch flash store script request pubsub)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 12 takes a string that is moved in store_dump.cc for a write behind another one.
  target_compile_options(kvf_local PRIVATE -Wno-array-bounds -Wno-stringop-overflow)
endif()
