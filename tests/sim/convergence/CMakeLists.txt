# The deterministic simulation of `convergence: on`; see docs/testing.md.
add_executable(convergence_sim_test
  clients.cc
  clients_compound.cc
  cluster.cc
  commands.cc
  describe.cc
  fake_network.cc
  fake_store.cc
  fake_store_log.cc
  faults.cc
  history.cc
  log_scenarios.cc
  log_stage.cc
  machine.cc
  member_scenarios.cc
  mistakes.cc
  random_run.cc
  ring_changes.cc
  run.cc
  scenarios.cc
  serial_history.cc
  simulation.cc
  stage.cc
  traps.cc
  workload.cc
  workload_compound.cc
  availability_test.cc
  compound_test.cc
  convergence_sim_test.cc
  failover_test.cc
  history_test.cc
  members_test.cc
  scale_test.cc
  scripted_faults_test.cc
  serial_history_test.cc)
kvferry_batched(convergence_sim_test)
target_compile_definitions(convergence_sim_test PRIVATE KVF_SIM_SANITIZED=${is_sanitized})
target_compile_options(convergence_sim_test PRIVATE ${KVFERRY_TEST_OPTIONS})
target_include_directories(convergence_sim_test PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(convergence_sim_test PRIVATE kvf_convergence_engine kvf_tests_folder GTest::gtest GTest::gtest_main Threads::Threads)
kvferry_discover_tests(convergence_sim_test sim)

# As for sim_test, the program has its own optimized copies of the libraries that work most.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT KVFERRY_SANITIZE)
  add_library(convergence_sim_optimized OBJECT "${PROJECT_SOURCE_DIR}/src/ring/topology/ring.cc")
  foreach(module model log members engine)
    get_target_property(sources kvf_convergence_${module} SOURCES)
    list(FILTER sources INCLUDE REGEX "[.]cc$")
    list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/src/convergence/${module}/")
    target_sources(convergence_sim_optimized PRIVATE ${sources})
  endforeach()
  kvferry_batched(convergence_sim_optimized)
  target_compile_options(convergence_sim_optimized PRIVATE -O2 -g1)
  target_link_libraries(convergence_sim_optimized PRIVATE kvf_flags PkgConfig::xxhash)
  target_compile_options(convergence_sim_test PRIVATE -O1 -g1)
  target_link_libraries(convergence_sim_test PRIVATE convergence_sim_optimized)
  target_link_options(convergence_sim_test PRIVATE LINKER:--allow-multiple-definition)
endif()
