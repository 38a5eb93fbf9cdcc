kvferry_library(cli
  EXCLUDE main.cc
  LIBS OpenSSL::Crypto OpenSSL::SSL
  DEPS base net takeover placement backend topology ring_topology ring_gossip ring_discovery ring_node ring_model ring_stores ring_service durable config mcrouter stats runtime embed)
get_property(features GLOBAL PROPERTY KVFERRY_FEATURES)
file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/generated/optional_features.inc" CONTENT "\"@features@\"\n" @ONLY)

add_executable(kvferry main.cc)
target_link_libraries(kvferry PRIVATE kvf_cli)
add_dependencies(kvferry kvferry_archive)  # Building the program builds all that can be installed.
kvferry_precompiled(kvferry kvf_common_headers)
set_target_properties(kvferry PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")

include(KvferryStandalone)
