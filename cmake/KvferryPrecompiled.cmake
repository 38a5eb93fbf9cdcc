# Headers from outside that most sources read, parsed once for each build folder; half of the time to compile our sources
# went there. Sources still include what they use: the build folder of clang-tidy has no precompiled headers and would
# find what is missing, as does tools/check_headers.py.
#
# kvferry_precompiled(<target> <owner>) lets <target> use those of <owner>, which is one of
#   kvf_common_headers          for our libraries
#   kvf_request_path_headers    for the libraries that KvferryRequestPath.cmake gives other options
#   kvf_test_headers            for unit tests, with GoogleTest
#   kvf_replay_headers          for the programs that replay the fuzz corpora
option(KVFERRY_PCH "Precompile headers of the standard library (needs g++)" ON)

set(common_headers
  <algorithm> <array> <atomic> <bit> <charconv> <chrono> <cstddef> <cstdint> <cstring> <deque> <filesystem> <functional> <iterator>
  <limits> <list> <map> <memory> <mutex> <new> <optional> <span> <string> <string_view> <tuple> <unordered_map>
  <unordered_set> <utility> <variant> <vector> <fmt/format.h>)

function(kvferry_precompiled target owner)
  if(TARGET ${owner})
    target_precompile_headers(${target} REUSE_FROM ${owner})
  endif()
endfunction()

if(NOT KVFERRY_PCH OR NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  return()
endif()

add_library(kvf_common_headers OBJECT "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
target_link_libraries(kvf_common_headers PRIVATE kvf_flags)
target_precompile_headers(kvf_common_headers PRIVATE ${common_headers})

if(KVFERRY_REQUEST_PATH_MODULES)
  add_library(kvf_request_path_headers OBJECT "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
  target_link_libraries(kvf_request_path_headers PRIVATE kvf_flags)
  target_compile_options(kvf_request_path_headers PRIVATE ${KVFERRY_REQUEST_PATH_OPTIONS})
  target_precompile_headers(kvf_request_path_headers PRIVATE ${common_headers})
endif()

if(KVFERRY_TESTS)
  add_library(kvf_test_headers OBJECT "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
  target_link_libraries(kvf_test_headers PRIVATE kvf_flags GTest::gtest GTest::gmock)
  target_compile_options(kvf_test_headers PRIVATE ${KVFERRY_TEST_OPTIONS})
  target_precompile_headers(kvf_test_headers PRIVATE ${common_headers} <gtest/gtest.h> <gmock/gmock.h>)

  add_library(kvf_replay_headers OBJECT "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
  target_link_libraries(kvf_replay_headers PRIVATE kvf_flags)
  target_compile_options(kvf_replay_headers PRIVATE ${KVFERRY_TEST_OPTIONS})
  target_precompile_headers(kvf_replay_headers PRIVATE ${common_headers})
endif()
