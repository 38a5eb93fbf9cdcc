# Makes Lua 5.1, with cjson and bit, usable beside the routes' Lua 5.4, whose functions have the same names.
#
# The needed members of the three static libraries are linked into one object, KVFERRY_SCRIPT_LUA_OBJECT, whose symbols get a
# prefix. The header lua51_names.h gives the sources the new names. Lua's libraries for files, processes, modules and debugging
# are not in that object.
set(KVFERRY_LUA51_SOURCE "" CACHE PATH "The source directory of Lua 5.1, instead of its static library")
set(KVFERRY_CJSON_SOURCE "" CACHE PATH "The source directory of lua-cjson, with KVFERRY_LUA51_SOURCE")
set(KVFERRY_BITOP_SOURCE "" CACHE PATH "The source directory of LuaBitOp, with KVFERRY_LUA51_SOURCE")

# Compiles <files> of the directory in the variable <source> into a static library, and sets <archive> to its path. The library is
# needed while CMake runs, because the renamed symbols go into a header.
function(kvferry_lua_archive archive source)
  set(folder "${CMAKE_BINARY_DIR}/script_lua/${source}")
  set(files ${ARGN})
  list(TRANSFORM files PREPEND "${${source}}/")
  list(GET files 0 first)
  if(NOT EXISTS "${first}")
    message(FATAL_ERROR "${first} was not found. Set ${source} to the unpacked sources, as docs/internals/dependencies.md describes.")
  endif()
  file(REMOVE_RECURSE "${folder}")
  file(MAKE_DIRECTORY "${folder}")
  set(options WORKING_DIRECTORY "${folder}" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND "${CMAKE_C_COMPILER}" -O2 -fPIC -w -DLUA_USE_POSIX "-I${lua51_INCLUDE_DIRS}" -c ${files} ${options})
  file(GLOB objects "${folder}/*.o")
  execute_process(COMMAND "${CMAKE_AR}" rcs library.a ${objects} ${options})
  set(${archive} "${folder}/library.a" PARENT_SCOPE)
endfunction()

if(KVFERRY_LUA51_SOURCE OR KVFERRY_CJSON_SOURCE OR KVFERRY_BITOP_SOURCE)
  set(lua51_FOUND ON)
  set(lua51_INCLUDE_DIRS "${KVFERRY_LUA51_SOURCE}/src")
  set(lua51_files api auxlib baselib code debug do dump func gc lex mathlib mem object opcodes parser state string strlib table
    tablib tm undump vm zio)
  list(TRANSFORM lua51_files REPLACE "(.+)" "src/l\\1.c")
  kvferry_lua_archive(KVFERRY_LUA51_ARCHIVE KVFERRY_LUA51_SOURCE ${lua51_files})
  kvferry_lua_archive(KVFERRY_CJSON_ARCHIVE KVFERRY_CJSON_SOURCE lua_cjson.c strbuf.c fpconv.c)
  kvferry_lua_archive(KVFERRY_BITOP_ARCHIVE KVFERRY_BITOP_SOURCE bit.c)
else()
  pkg_search_module(lua51 QUIET lua5.1 lua-5.1 lua51)
  find_library(KVFERRY_LUA51_ARCHIVE liblua5.1.a HINTS ${lua51_LIBRARY_DIRS})
  find_library(KVFERRY_CJSON_ARCHIVE liblua5.1-cjson.a HINTS ${lua51_LIBRARY_DIRS})
  find_library(KVFERRY_BITOP_ARCHIVE liblua5.1-bitop.a HINTS ${lua51_LIBRARY_DIRS})
endif()
set(has_script_lua OFF)
if(lua51_FOUND AND KVFERRY_LUA51_ARCHIVE AND KVFERRY_CJSON_ARCHIVE AND KVFERRY_BITOP_ARCHIVE)
  set(has_script_lua ON)
endif()
kvferry_optional(SCRIPTS has_script_lua "Lua 5.1 with cjson and bitop, as docs/internals/dependencies.md describes" "scripts in the stores")
if(NOT KVFERRY_HAS_SCRIPTS)
  return()
endif()

set(KVFERRY_SCRIPT_LUA_OBJECT "${CMAKE_BINARY_DIR}/script_lua/lua51.o")
block()
  set(folder "${CMAKE_BINARY_DIR}/script_lua")
  file(MAKE_DIRECTORY "${folder}")
  set(options WORKING_DIRECTORY "${folder}" COMMAND_ERROR_IS_FATAL ANY)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
    "${KVFERRY_LUA51_ARCHIVE}" "${KVFERRY_CJSON_ARCHIVE}" "${KVFERRY_BITOP_ARCHIVE}")

  # cjson's memory and loops, and Lua's strcoll, count against a script's limits; see src/store/script/lua/library_limits.cc.
  set(limited malloc=kvf_json_malloc realloc=kvf_json_realloc free=kvf_json_free
    lua_next=kvf_json_next lua_pushlstring=kvf_json_pushlstring)
  list(TRANSFORM limited PREPEND --redefine-sym=)
  execute_process(COMMAND "${CMAKE_OBJCOPY}" ${limited} "${KVFERRY_CJSON_ARCHIVE}" cjson.a ${options})

  set(wanted base table string math cjson bit)
  list(TRANSFORM wanted PREPEND -Wl,--undefined=luaopen_)
  # The compiler names the target, which LLVM's linker cannot derive from archives alone.
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -r -nostdlib ${wanted} -o joined.o cjson.a "${KVFERRY_BITOP_ARCHIVE}"
    "${KVFERRY_LUA51_ARCHIVE}" ${options})

  execute_process(COMMAND "${CMAKE_NM}" --extern-only --defined-only joined.o OUTPUT_VARIABLE table ${options})
  string(REGEX REPLACE "[^\n]* ([^ \n]+)\n" "\\1 kvf51_\\1\n" pairs "${table}")
  file(WRITE "${folder}/names.txt" "${pairs}strcoll kvf_lua_strcoll\n")
  execute_process(COMMAND "${CMAKE_OBJCOPY}" --redefine-syms=names.txt joined.o renamed.o ${options})
  file(COPY_FILE "${folder}/renamed.o" "${KVFERRY_SCRIPT_LUA_OBJECT}" ONLY_IF_DIFFERENT)
  string(REGEX REPLACE "([^\n]+)\n" "#define \\1\n" names "${pairs}")
  file(CONFIGURE OUTPUT "${folder}/lua51_names.h" CONTENT "#pragma once\n${names}")

  add_library(kvf_script_lua INTERFACE)
  target_include_directories(kvf_script_lua SYSTEM INTERFACE "${folder}" ${lua51_INCLUDE_DIRS})
endblock()
