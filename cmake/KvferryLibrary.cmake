# kvferry_library(<module> GENERATED ... EXCLUDE ... DEPS ... LIBS ... TEST_DEPS ...)
#
# Defines the library kvf_<module> from every source in the current folder and its subfolders, plus the GENERATED sources and
# minus those in EXCLUDE. A subfolder with its own CMakeLists.txt is another module.
# When tests are built, the sources at the same path below tests/unit/ become the program <module>_test.
# DEPS are other modules (docs/style.md says which are allowed), LIBS are external libraries that only this module's sources
# need, and TEST_DEPS are modules that only its tests need.
include(GoogleTest)

if(KVFERRY_TESTS)
  add_library(kvf_tests_folder STATIC "${PROJECT_SOURCE_DIR}/tests/support/tests_folder.cc")
  target_include_directories(kvf_tests_folder PRIVATE "${PROJECT_SOURCE_DIR}")
  target_compile_definitions(kvf_tests_folder PRIVATE "KVF_TESTS_FOLDER=\"${PROJECT_SOURCE_DIR}/tests\"")
endif()

# Compiles the sources of <target> in batches, each as one unit. The templates and inline functions that the sources of a
# module share are then made once a batch, and that is most of the work. tools/check_layers.py sees to it that sources mean the
# same either way.
function(kvferry_batched target)
  if(KVFERRY_BATCH GREATER 1)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${KVFERRY_BATCH})
    # A batch includes its sources, so g++ takes their unnamed namespaces for those of headers.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
endfunction()

set(KVFERRY_TEST_FILTER "*")
if(KVFERRY_TESTS AND NOT KVFERRY_HAS_ROCKSDB)
  message(STATUS "Leaving out the unit tests that open a durable store, because this build has no RocksDB")
  set(KVFERRY_TEST_FILTER "-*/Durable*:DurableStore.*:DatabaseTest.*:EngineTest.*:DiskLog.*:StringLogPaths.*:StringLogStandIn.*:OnDisk/*")
  string(APPEND KVFERRY_TEST_FILTER ":*.EffectsMakeFollowersOfEveryKindEqualToTheLeader/*")
endif()
if(KVFERRY_TESTS AND NOT KVFERRY_HAS_SCRIPTS)
  message(STATUS "Leaving out the unit tests that run a script in a store, because this build has no Lua 5.1")
  string(REGEX REPLACE "^[*]$" "-" KVFERRY_TEST_FILTER "${KVFERRY_TEST_FILTER}")
  string(APPEND KVFERRY_TEST_FILTER ":*StoreScript*")
endif()

# Registers the tests of <program> with CTest. tools/test_changed.py selects them by the label.
function(kvferry_discover_tests program prefix)
  gtest_discover_tests(${program} TEST_PREFIX "${prefix}." TEST_FILTER "${KVFERRY_TEST_FILTER}" DISCOVERY_TIMEOUT 60
    PROPERTIES LABELS ${program})
endfunction()

# These modules start, configure, repair and report on a server, and no data request passes through their code, apart from forwarding
# calls. A release build compiles them with -O1, which takes two thirds of the time of -O2.
set(KVFERRY_CONTROL_MODULES takeover topology ring_gossip ring_discovery ring_hints ring_members ring_repair ring_backup
  config mcrouter admin stats runtime embed cli)

function(kvferry_library module)
  cmake_parse_arguments(arg "" "" "GENERATED;EXCLUDE;DEPS;LIBS;TEST_DEPS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
  list(REMOVE_ITEM sources ${arg_EXCLUDE})
  list(APPEND sources ${arg_GENERATED})
  file(RELATIVE_PATH module_path "${PROJECT_SOURCE_DIR}/src" "${CMAKE_CURRENT_SOURCE_DIR}")
  file(GLOB_RECURSE tests CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/tests/unit/${module_path}/*.cc")
  file(GLOB inner_modules RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" */CMakeLists.txt)
  foreach(inner IN LISTS inner_modules)
    cmake_path(GET inner PARENT_PATH folder)
    list(FILTER sources EXCLUDE REGEX "^${folder}/")
    list(FILTER tests EXCLUDE REGEX "/tests/unit/${module_path}/${folder}/")
  endforeach()
  set(target kvf_${module})
  set(deps ${arg_DEPS})
  list(TRANSFORM deps PREPEND kvf_)
  if(sources)
    add_library(${target} STATIC ${sources})
    target_link_libraries(${target} PUBLIC kvf_flags ${deps} PRIVATE ${arg_LIBS})
    if(module IN_LIST KVFERRY_REQUEST_PATH_MODULES)
      target_compile_options(${target} PRIVATE ${KVFERRY_REQUEST_PATH_OPTIONS})
      kvferry_precompiled(${target} kvf_request_path_headers)
    else()
      kvferry_precompiled(${target} kvf_common_headers)
    endif()
    if(module IN_LIST KVFERRY_CONTROL_MODULES)
      target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
    endif()
    kvferry_batched(${target})
    set_property(GLOBAL APPEND PROPERTY KVFERRY_COMPILED_LIBRARIES ${target})
  else()
    add_library(${target} INTERFACE)
    target_link_libraries(${target} INTERFACE kvf_flags ${deps} ${arg_LIBS})
  endif()
  if(KVFERRY_TESTS AND tests)
    list(TRANSFORM arg_TEST_DEPS PREPEND kvf_)
    add_executable(${module}_test ${tests})
    target_include_directories(${module}_test PRIVATE "${PROJECT_SOURCE_DIR}")
    target_link_libraries(${module}_test PRIVATE ${target} ${arg_TEST_DEPS} kvf_tests_folder GTest::gtest GTest::gmock GTest::gtest_main Threads::Threads)
    target_compile_options(${module}_test PRIVATE ${KVFERRY_TEST_OPTIONS})
    kvferry_precompiled(${module}_test kvf_test_headers)
    kvferry_batched(${module}_test)
    kvferry_discover_tests(${module}_test ${module})
  endif()
endfunction()
