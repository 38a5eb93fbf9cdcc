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
