# The command table is made from commands.csv by a small program that runs while we build.
add_library(kvf_command_table_maker STATIC row_reader.cc table_writer.cc)
target_link_libraries(kvf_command_table_maker PUBLIC kvf_flags)
add_executable(generate_command_table generate_table.cc)
target_link_libraries(generate_command_table PRIVATE kvf_command_table_maker)
set(command_rows "${CMAKE_CURRENT_BINARY_DIR}/command_rows.cc")
add_custom_command(
  OUTPUT "${command_rows}"
  COMMAND generate_command_table "${CMAKE_CURRENT_SOURCE_DIR}/commands.csv" "${command_rows}"
  DEPENDS commands.csv generate_command_table
  COMMENT "Making the command table"
  VERBATIM)

kvferry_library(redis_commands
  SOURCES
    command_errors.cc
    command_help.cc
    command_replies.cc
    command_table.cc
    effect.cc
    extra_commands.cc
    key_places.cc
    waiting.cc
    learned_commands.cc
    reply_lifter.cc
    reply_shapes.cc
    ${command_rows}
  HEADERS
    block_requests.h
    command.h
    command_errors.h
    command_help.h
    command_names.h
    command_replies.h
    command_rows.h
    command_table.h
    effect.h
    extra_commands.h
    key_places.h
    key_spec.h
    learned_commands.h
    packed_word.h
    reply_lifter.h
    reply_shapes.h
    request.h
    row_reader.h
    table_writer.h
    waiting.h
  TESTS
    command_errors_test.cc
    command_help_test.cc
    command_replies_test.cc
    command_table_test.cc
    effect_test.cc
    extra_commands_test.cc
    key_places_test.cc
    learned_commands_test.cc
    reply_lifter_test.cc
    row_reader_test.cc
    waiting_test.cc
  DEPS base resp)

if(KVFERRY_TESTS)
  target_link_libraries(redis_commands_test PRIVATE kvf_command_table_maker)
endif()
