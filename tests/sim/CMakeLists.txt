# Deterministic simulations of whole rings; see docs/internals/testing.md.
add_executable(sim_test
  cluster.cc
  cluster_sim_test.cc
  gossip_cost_test.cc
  gossip_sim_test.cc)
kvferry_batched(sim_test)
string(COMPARE NOTEQUAL "${KVFERRY_SANITIZE}" "" is_sanitized)
target_compile_definitions(sim_test PRIVATE KVF_SIM_SANITIZED=${is_sanitized})
# The later option wins. Without optimization the runs would take too long, and hours under AddressSanitizer.
set(sim_options ${KVFERRY_TEST_OPTIONS} -O1)
target_compile_options(sim_test PRIVATE ${sim_options})
target_include_directories(sim_test PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(sim_test PRIVATE kvf_ring_service kvf_ring_gossip kvf_tests_folder GTest::gtest GTest::gtest_main Threads::Threads)
kvferry_discover_tests(sim_test sim)

add_subdirectory(convergence)
