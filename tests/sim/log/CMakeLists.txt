# The deterministic simulation of a range's log; see docs/testing.md.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_executable(log_sim_test ${sources})
kvferry_batched(log_sim_test)
target_compile_definitions(log_sim_test PRIVATE KVF_SIM_SANITIZED=${is_sanitized})
target_compile_options(log_sim_test PRIVATE ${KVFERRY_TEST_OPTIONS} -O1 -g1)
target_link_libraries(log_sim_test PRIVATE kvf_convergence_log history_checker kvf_tests_folder GTest::gtest GTest::gtest_main Threads::Threads)
kvferry_discover_tests(log_sim_test sim)
