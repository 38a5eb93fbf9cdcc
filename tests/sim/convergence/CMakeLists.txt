# The deterministic simulation of `convergence: on`; see docs/internals/testing.md.
add_executable(convergence_sim_test
  clients.cc
  clients_compound.cc
  cluster.cc
  commands.cc
  describe.cc
  fake_network.cc
  fake_store.cc
  fake_store_limits.cc
  fake_store_doubt.cc
  fake_store_log.cc
  fake_store_pieces.cc
  fake_store_sync.cc
  fake_store_waves.cc
  faults.cc
  flush_scenarios.cc
  forks.cc
  history.cc
  log_scenarios.cc
  log_stage.cc
  machine.cc
  member_scenarios.cc
  mistakes.cc
  random_run.cc
  rejoin_scenarios.cc
  ring_changes.cc
  run.cc
  scenarios.cc
  serial_history.cc
  simulation.cc
  stage.cc
  store_faults.cc
  story.cc
  traps.cc
  workload.cc
  workload_compound.cc
  availability_test.cc
  backlog_test.cc
  compound_test.cc
  convergence_sim_test.cc
  copy_causes_test.cc
  deferring_test.cc
  doubt_stages_test.cc
  doubt_test.cc
  early_copy_test.cc
  failover_test.cc
  files_test.cc
  flush_test.cc
  fork_test.cc
  choice_test.cc
  drill_test.cc
  join_test.cc
  history_test.cc
  members_test.cc
  hard_requests_test.cc
  leadership_test.cc
  purge_limits_test.cc
  rejoin_test.cc
  routine_test.cc
  scale_test.cc
  scripted_faults_test.cc
  serial_history_test.cc
  story_test.cc
  slow_founding_test.cc
  sweep_test.cc
  urgent_purge_test.cc
  waits_test.cc
  lifetimes_test.cc)
kvferry_batched(convergence_sim_test)
target_compile_definitions(convergence_sim_test PRIVATE KVF_SIM_SANITIZED=${is_sanitized})
target_compile_options(convergence_sim_test PRIVATE ${sim_options})
target_include_directories(convergence_sim_test PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(convergence_sim_test PRIVATE kvf_ring_engine kvf_tests_folder GTest::gtest GTest::gtest_main Threads::Threads)
# Each story is a test, and ctest lists the tests again only after the program has been linked.
file(GLOB stories CONFIGURE_DEPENDS stories/*.txt)
set_property(TARGET convergence_sim_test APPEND PROPERTY LINK_DEPENDS ${stories})
kvferry_discover_tests(convergence_sim_test sim)
