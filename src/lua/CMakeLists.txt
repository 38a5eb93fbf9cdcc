# The route library goes into the program as one text.
set(routelib_parts base pools handlers routes)
set(routelib_text "")
foreach(part IN LISTS routelib_parts)
  set(part_file "${CMAKE_CURRENT_SOURCE_DIR}/routelib/${part}.lua")
  file(READ "${part_file}" part_text)
  string(APPEND routelib_text "${part_text}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${part_file}")
endforeach()
set(routelib_source "${CMAKE_CURRENT_BINARY_DIR}/routelib_text.cc")
file(WRITE "${routelib_source}.new" "#include \"lua/routelib.h\"\n\n"
  "std::string_view kvferry::lua::routelib_text() {\n"
  "  return R\"routelib(${routelib_text})routelib\";\n}\n")
file(COPY_FILE "${routelib_source}.new" "${routelib_source}" ONLY_IF_DIFFERENT)

kvferry_library(lua
  SOURCES
    channel_pools.cc
    checked_pools.cc
    config_state.cc
    config_value.cc
    generator.cc
    globals.cc
    hooks.cc
    log_line.cc
    memory_profile.cc
    native_hook.cc
    passed_gets.cc
    pattern_matcher.cc
    plain_function.cc
    redis_cover.cc
    redis_hooks.cc
    router.cc
    script_file.cc
    script_slot.cc
    script_slot_run.cc
    stack.cc
    tickets.cc
    vm.cc
    watchdog.cc
    worker_state.cc
    bindings/backend_bindings.cc
    bindings/config_bindings.cc
    bindings/constants.cc
    bindings/context_binding.cc
    bindings/inspector.cc
    bindings/inspector_binding.cc
    bindings/mutator.cc
    bindings/mutator_binding.cc
    bindings/mutator_redis.cc
    bindings/named_pools.cc
    bindings/redis_answer_binding.cc
    bindings/redis_building.cc
    bindings/redis_constants.cc
    bindings/redis_pools.cc
    bindings/redis_request_binding.cc
    bindings/redis_value.cc
    bindings/reply_binding.cc
    bindings/request_binding.cc
    bindings/ring_levels.cc
    bindings/step_reader.cc
    bindings/string_patterns.cc
    bindings/tls_binding.cc
    bindings/worker_bindings.cc
    ${routelib_source}
    bindings/redis_topologies.cc
  HEADERS
    box_type.h
    boxes.h
    channel_pools.h
    checked_pools.h
    config_state.h
    config_value.h
    generator.h
    globals.h
    hookable.h
    hooks.h
    log_line.h
    memory_profile.h
    native_hook.h
    passed_gets.h
    pattern_matcher.h
    plain_function.h
    redis_cover.h
    redis_hooks.h
    routelib.h
    router.h
    script_file.h
    script_slot.h
    script_stats.h
    stack.h
    tickets.h
    vm.h
    watchdog.h
    worker_state.h
    bindings/config_numbers.h
    bindings/constants.h
    bindings/inspector.h
    bindings/mutator.h
    bindings/named_pools.h
    bindings/redis_objects.h
    bindings/redis_pools.h
    bindings/redis_topologies.h
    bindings/ring_levels.h
    bindings/step_reader.h
    bindings/string_patterns.h
  DEPS base net memcache resp redis_commands call placement request fanout pool route ring_topology
  TESTS
    allocation_failure_test.cc
    config_state_test.cc
    memory_profile_test.cc
    passed_gets_test.cc
    plain_function_test.cc
    redis_scripts_test.cc
    tickets_test.cc
    vm_test.cc
    worker_state_test.cc
    bindings/constants_test.cc
    bindings/inspector_binding_test.cc
    bindings/inspector_test.cc
    bindings/mutator_binding_test.cc
    bindings/mutator_test.cc
    bindings/reply_binding_test.cc
    bindings/request_binding_test.cc
    bindings/string_patterns_test.cc)
target_link_libraries(kvf_lua PUBLIC kvf_liblua)
