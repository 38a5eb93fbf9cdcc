# The command table is made from commands.csv by a small program that runs while we build.
add_library(kvf_command_table_maker STATIC row_reader.cc table_writer.cc)
target_link_libraries(kvf_command_table_maker PUBLIC kvf_flags)
target_compile_options(kvf_command_table_maker PUBLIC -O0)
kvferry_batched(kvf_command_table_maker)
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
  GENERATED ${command_rows}
  EXCLUDE generate_table.cc row_reader.cc table_writer.cc
  DEPS base resp
  LIBS OpenSSL::Crypto)

# The enumerators of command_ids.h are written while CMake configures, so they exist before any target
# or linter needs them. The file changes only when the list of commands does.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS commands.csv)
file(READ commands.csv table)
string(REGEX MATCHALL "\n[^,]+" names "${table}")
set(enumerators "")
foreach(name IN LISTS names)
  kvferry_camel_case("${name}" name)
  string(APPEND enumerators "${name},\n")
endforeach()
file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/generated/redis_command_ids.inc" CONTENT "${enumerators}")
target_include_directories(kvf_flags INTERFACE "${CMAKE_BINARY_DIR}/generated")

if(KVFERRY_TESTS)
  target_link_libraries(redis_commands_test PRIVATE kvf_command_table_maker)
endif()
