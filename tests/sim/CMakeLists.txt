# Deterministic simulations of whole rings; see docs/testing.md.
add_executable(sim_test
  cluster.cc
  cluster_sim_test.cc
  gossip_cost_test.cc
  gossip_sim_test.cc)
kvferry_batched(sim_test)
string(COMPARE NOTEQUAL "${KVFERRY_SANITIZE}" "" is_sanitized)
target_compile_definitions(sim_test PRIVATE KVF_SIM_SANITIZED=${is_sanitized})
target_compile_options(sim_test PRIVATE ${KVFERRY_TEST_OPTIONS})
target_include_directories(sim_test PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(sim_test PRIVATE kvf_ring_replication kvf_ring_membership kvf_tests_folder GTest::gtest GTest::gtest_main Threads::Threads)
kvferry_discover_tests(sim_test sim)

# Thousands of runs take too long without optimization, so the libraries that work most are compiled into the program once more,
# checks included. The linker takes these copies, since it meets them first.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT KVFERRY_SANITIZE)
  add_library(sim_optimized OBJECT "${PROJECT_SOURCE_DIR}/src/protocol/dnode/gossip.cc")
  foreach(module membership topology replication)
    get_target_property(sources kvf_ring_${module} SOURCES)
    list(FILTER sources INCLUDE REGEX "[.]cc$")
    list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/src/ring/${module}/")
    target_sources(sim_optimized PRIVATE ${sources})
  endforeach()
  kvferry_batched(sim_optimized)
  target_compile_options(sim_optimized PRIVATE -O2 -g1)
  target_link_libraries(sim_optimized PRIVATE kvf_flags)
  target_compile_options(sim_test PRIVATE -O1 -g1)
  target_link_libraries(sim_test PRIVATE sim_optimized)
  target_link_options(sim_test PRIVATE LINKER:--allow-multiple-definition)
endif()

add_subdirectory(convergence)
