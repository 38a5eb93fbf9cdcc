kvferry_library(local DEPS base net memcache resp redis_commands call watch flash store script request pubsub)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 12 takes a string that is moved there for a write behind another one.
  set_source_files_properties(store_dump.cc PROPERTIES COMPILE_OPTIONS "-Wno-array-bounds;-Wno-stringop-overflow")
endif()
