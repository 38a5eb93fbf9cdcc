# The check of client histories; see README.md. The system tests compile check_history themselves.
add_library(history_checker STATIC checker.cc keyspace.cc)
kvferry_batched(history_checker)
target_compile_options(history_checker PRIVATE -O1)
target_include_directories(history_checker PUBLIC "${PROJECT_SOURCE_DIR}")
target_link_libraries(history_checker PUBLIC kvf_flags)

add_executable(check_history EXCLUDE_FROM_ALL check_history.cc)
target_link_libraries(check_history PRIVATE history_checker)

add_executable(history_test checker_test.cc)
target_compile_options(history_test PRIVATE ${KVFERRY_TEST_OPTIONS})
target_link_libraries(history_test PRIVATE history_checker kvf_base GTest::gtest GTest::gtest_main Threads::Threads)
kvferry_precompiled(history_test kvf_test_headers)
kvferry_discover_tests(history_test history)
