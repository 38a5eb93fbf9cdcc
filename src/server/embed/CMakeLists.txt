kvferry_library(embed DEPS base net memcache resp config admin ring_discovery runtime)

set(public_headers client.h dispatcher.h events.h request.h result.h seed_provider.h server.h)
list(TRANSFORM public_headers PREPEND "${PROJECT_SOURCE_DIR}/include/kvferry/")
kvferry_unit_of(embed unit)
target_sources(${unit} PUBLIC FILE_SET public TYPE HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include" FILES ${public_headers})

# The installed library is one archive of the objects that this module and all earlier ones have compiled.
get_property(libraries GLOBAL PROPERTY KVFERRY_COMPILED_LIBRARIES)
list(TRANSFORM libraries REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>" OUTPUT_VARIABLE objects)
add_library(kvferry_archive STATIC ${objects} ${KVFERRY_SCRIPT_LUA_OBJECT})
add_dependencies(kvferry_archive ${libraries})
set_target_properties(kvferry_archive PROPERTIES OUTPUT_NAME kvferry LINKER_LANGUAGE CXX)

# Instrumented objects need their run-time libraries in the program that links them.
set(package_link_options "")
if(KVFERRY_SANITIZE)
  list(APPEND package_link_options -fsanitize=${KVFERRY_SANITIZE})
endif()
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
if(CMAKE_CXX_FLAGS_${build_type} MATCHES "--coverage" OR KVFERRY_PROFILE STREQUAL "generate")
  list(APPEND package_link_options --coverage)
endif()

include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
set(package_folder "${CMAKE_INSTALL_LIBDIR}/cmake/kvferry")
configure_package_config_file(kvferryConfig.cmake.in kvferryConfig.cmake INSTALL_DESTINATION "${package_folder}"
  PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR)
write_basic_package_version_file(kvferryConfigVersion.cmake COMPATIBILITY SameMajorVersion)

# Only `cmake --install FOLDER --component Development` installs these.
install(TARGETS kvferry_archive ARCHIVE COMPONENT Development EXCLUDE_FROM_ALL)
install(FILES ${public_headers} DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/kvferry" COMPONENT Development EXCLUDE_FROM_ALL)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/kvferryConfig.cmake" "${CMAKE_CURRENT_BINARY_DIR}/kvferryConfigVersion.cmake"
  DESTINATION "${package_folder}" COMPONENT Development EXCLUDE_FROM_ALL)
