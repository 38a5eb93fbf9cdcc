# The commands that move no data run once and briefly, so they are compiled without optimisation, in half the time.
file(GLOB_RECURSE commands CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
list(FILTER commands EXCLUDE REGEX "^(backup/|copy/|client_socket|redis_connection|main)")
add_library(kvf_cli_commands STATIC ${commands})
target_link_libraries(kvf_cli_commands PRIVATE kvf_cli OpenSSL::SSL)
target_compile_options(kvf_cli_commands PRIVATE -O0)
kvferry_batched(kvf_cli_commands)

kvferry_library(cli
  EXCLUDE main.cc ${commands}
  LIBS kvf_cli_commands OpenSSL::Crypto OpenSSL::SSL
  DEPS base net takeover placement backend topology ring_topology ring_gossip ring_discovery ring_node ring_model ring_stores ring_service durable config mcrouter stats runtime embed)
get_property(features GLOBAL PROPERTY KVFERRY_FEATURES)
file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/generated/optional_features.inc" CONTENT "\"@features@\"\n" @ONLY)

# The linker keeps the first copy of each inline function, so the objects come from the bottom layer up, and the unoptimised ones last.
get_property(objects GLOBAL PROPERTY KVFERRY_COMPILED_LIBRARIES)
list(APPEND objects kvf_cli_commands)
list(TRANSFORM objects REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
add_executable(kvferry main.cc ${objects})
target_link_libraries(kvferry PRIVATE kvf_cli)
if(NOT KVFERRY_SANITIZE)
  # The hosts of a package have an older C++ library than the compiler's. Their shared libraries go on using that one.
  target_link_options(kvferry PRIVATE -static-libstdc++ -static-libgcc LINKER:--exclude-libs=libstdc++.a:libgcc_eh.a)
endif()
add_dependencies(kvferry kvferry_archive)  # Building the program builds all that can be installed.
set_target_properties(kvferry PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")

include(KvferryStandalone)
