# Each file of the wrapper, such as guard_try.lua, becomes a constant such as kGuardTryLua: one line without comments.
file(GLOB wrapper_files CONFIGURE_DEPENDS redis_log/lua/*.lua)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${wrapper_files})
set(constants "")
foreach(path IN LISTS wrapper_files)
  cmake_path(GET path STEM name)
  string(REGEX MATCHALL "[a-z]+" words "${name}")
  set(name "")
  foreach(word IN LISTS words)
    string(SUBSTRING "${word}" 0 1 initial)
    string(SUBSTRING "${word}" 1 -1 rest)
    string(TOUPPER "${initial}" initial)
    string(APPEND name "${initial}${rest}")
  endforeach()
  file(READ "${path}" code)
  string(REGEX REPLACE "--[^\n]*" "" code "${code}")
  string(REGEX REPLACE " *\n[ \n]*" " " code "${code}")
  string(APPEND constants "constexpr std::string_view k${name}Lua = R\"lua(${code})lua\";\n")
endforeach()
file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/generated/wrapper_lua.inc" CONTENT "@constants@" @ONLY)

kvferry_library(ring_stores
  DEPS base net memcache resp redis_commands http call placement backend pool
       store script local durable ring_model
  LIBS PkgConfig::xxhash)
