# Link-time and profile-guided optimisation, as KVFERRY_LTO and KVFERRY_PROFILE select them.
#
# Both apply only to the modules that serve a request through a pool or the embedded store. They are a third of the
# program, and the load of tools/build_optimized exercises them. All other modules compile as in a plain release build.
set(KVFERRY_REQUEST_PATH_MODULES
  base net memcache resp redis_commands call store placement backend fanout pool local front)

set(KVFERRY_REQUEST_PATH_OPTIONS "")
if(KVFERRY_LTO)
  # The objects also hold machine code, so that any compiler can link the installed library.
  list(APPEND KVFERRY_REQUEST_PATH_OPTIONS -flto=auto -ffat-lto-objects)
  add_link_options(-flto=auto)
endif()
if(KVFERRY_PROFILE STREQUAL "generate")
  list(APPEND KVFERRY_REQUEST_PATH_OPTIONS -fprofile-generate -fprofile-update=prefer-atomic)
  add_link_options(-fprofile-generate)
elseif(KVFERRY_PROFILE STREQUAL "use")
  # Without partial training, g++ would optimise every function that the load never called for size.
  list(APPEND KVFERRY_REQUEST_PATH_OPTIONS -fprofile-use -fprofile-partial-training)
elseif(NOT KVFERRY_PROFILE STREQUAL "")
  message(FATAL_ERROR "KVFERRY_PROFILE is '${KVFERRY_PROFILE}'; it must be generate, use or empty")
endif()

if(NOT KVFERRY_REQUEST_PATH_OPTIONS)
  set(KVFERRY_REQUEST_PATH_MODULES "")
elseif(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  message(FATAL_ERROR "KVFERRY_LTO and KVFERRY_PROFILE need g++; use the preset release with other compilers")
endif()
