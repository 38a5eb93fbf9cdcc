kvferry_library(cli
  SOURCES
    change_user.cc
    cli_check.cc
    cli_config.cc
    cli_explain.cc
    command_line.cc
    console_client.cc
    job_tracker.cc
    key_explainer.cc
    memcached_command_line.cc
    memcached_help.cc
    memcached_listen.cc
    memcached_mode.cc
    memcached_option_table.cc
    memcached_tls.cc
    pid_file.cc
    resource_limits.cc
    ring_command.cc
    ring_operator_command.cc
    ring_status.cc
    serve.cc
    signals.cc
    terminal_text.cc
  HEADERS
    change_user.h
    cli_check.h
    cli_config.h
    cli_explain.h
    command_line.h
    exit_status.h
    console_client.h
    job_tracker.h
    key_explainer.h
    memcached_command_line.h
    memcached_help.h
    memcached_listen.h
    memcached_mode.h
    memcached_option_table.h
    memcached_options.h
    memcached_tls.h
    pid_file.h
    resource_limits.h
    ring_command.h
    ring_operator_command.h
    ring_status.h
    serve.h
    signals.h
    terminal_text.h
  DEPS base net placement ring_topology ring_membership ring_discovery ring_node convergence_model config stats runtime
  TESTS
    command_line_test.cc
    job_tracker_test.cc
    memcached_command_line_test.cc
    memcached_mode_test.cc
    memcached_tls_test.cc
    pid_file_test.cc
    resource_limits_test.cc
    ring_command_test.cc
    ring_status_test.cc
    terminal_text_test.cc)

add_executable(kvferry main.cc)
target_link_libraries(kvferry PRIVATE kvf_cli)
kvferry_precompiled(kvferry kvf_common_headers)
set_target_properties(kvferry PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")
