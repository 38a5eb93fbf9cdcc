if(KVFERRY_HAS_SCRIPTS)
  set(unused no_interpreter.cc)
  set(interpreter kvf_script_lua)
else()
  file(GLOB unused RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" lua/*.cc)
endif()
kvferry_library(script
  GENERATED ${KVFERRY_SCRIPT_LUA_OBJECT}
  EXCLUDE ${unused}
  DEPS base resp redis_commands acl call pubsub
  LIBS ${interpreter})

# Nothing links this. It keeps the interpreter of other builds compiling.
if(KVFERRY_HAS_SCRIPTS AND KVFERRY_TESTS)
  add_library(kvf_script_without_lua OBJECT no_interpreter.cc)
  target_link_libraries(kvf_script_without_lua PRIVATE kvf_script)
endif()
