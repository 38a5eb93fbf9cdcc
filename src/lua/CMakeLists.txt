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
  GENERATED ${routelib_source}
  DEPS base net memcache resp redis_commands call placement request fanout pool route ring_topology config)
target_link_libraries(kvf_lua PUBLIC kvf_liblua)
