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
    backend_bindings.cc
    channel_pools.cc
    config_bindings.cc
    config_state.cc
    config_value.cc
    constants.cc
    context_binding.cc
    generator.cc
    globals.cc
    hooks.cc
    inspector_binding.cc
    log_line.cc
    memory_profile.cc
    mutator_binding.cc
    named_pools.cc
    native_hook.cc
    passed_gets.cc
    plain_function.cc
    redis_answer_binding.cc
    redis_building.cc
    redis_constants.cc
    redis_cover.cc
    redis_hooks.cc
    redis_pools.cc
    redis_request_binding.cc
    redis_value.cc
    reply_binding.cc
    request_binding.cc
    ring_levels.cc
    router.cc
    script_slot.cc
    script_slot_run.cc
    stack.cc
    step_reader.cc
    tickets.cc
    tls_binding.cc
    vm.cc
    watchdog.cc
    worker_bindings.cc
    worker_state.cc
    ${routelib_source}
  HEADERS
    box_type.h
    boxes.h
    channel_pools.h
    config_numbers.h
    config_state.h
    config_value.h
    constants.h
    generator.h
    globals.h
    hookable.h
    hooks.h
    log_line.h
    memory_profile.h
    named_pools.h
    native_hook.h
    passed_gets.h
    routelib.h
    plain_function.h
    redis_cover.h
    redis_hooks.h
    redis_objects.h
    redis_pools.h
    ring_levels.h
    router.h
    script_slot.h
    script_stats.h
    stack.h
    step_reader.h
    tickets.h
    vm.h
    watchdog.h
    worker_state.h
  DEPS base net memcache call pool store redis redis_commands ring route
  TESTS
    allocation_failure_test.cc
    config_state_test.cc
    constants_test.cc
    inspector_binding_test.cc
    memory_profile_test.cc
    mutator_binding_test.cc
    passed_gets_test.cc
    plain_function_test.cc
    redis_scripts_test.cc
    reply_binding_test.cc
    request_binding_test.cc
    tickets_test.cc
    vm_test.cc
    worker_state_test.cc)
target_link_libraries(kvf_lua PUBLIC kvf_liblua)
