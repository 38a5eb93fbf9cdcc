# Which sources are compiled together, with which optimisation, and by how many compilers at once.
#
# Most of a compiler's work is the templates and inline functions that sources share, and a unit makes them once. tools/check_layers.py
# ensures that sources mean the same in units of any size.

# With KVFERRY_BATCH=0, each module is one unit, and the modules of each of these lines share one, because they share large headers.
set(KVFERRY_JOINT_UNITS
  "ring_model ring_log ring_state ring_paxos ring_ranges ring_keyspace ring_engine"
  "ring_hints ring_members ring_repair ring_backup"
  "ring_dynomite ring_peer ring_service ring_node"
  "ring_gossip ring_discovery"
  "config mcrouter"
  "stats runtime embed")

# These modules start, configure, repair and report on a server, and no data request passes through their code, apart from forwarding
# calls. A release build compiles them with -O1, which takes two thirds of the time of -O2.
set(KVFERRY_CONTROL_MODULES takeover topology ring_managed ring_gossip ring_discovery ring_hints ring_members ring_repair ring_backup
  config mcrouter admin stats runtime embed cli)

# Sets <result> to the library that has the code of <module>: that of the first module in its unit.
function(kvferry_unit_of module result)
  set(${result} kvf_${module} PARENT_SCOPE)
  foreach(unit IN LISTS KVFERRY_JOINT_UNITS)
    if(KVFERRY_BATCH EQUAL 0 AND "${unit} " MATCHES "^([a-z_]+)( .*)? ${module} ")
      set(${result} kvf_${CMAKE_MATCH_1} PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

function(kvferry_batched target)
  if(NOT KVFERRY_BATCH EQUAL 1)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${KVFERRY_BATCH})
    # A batch includes its sources, so g++ takes their unnamed namespaces for those of headers.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
endfunction()

set(compilers ${KVFERRY_COMPILERS})
if(NOT compilers)
  set(compiler_mebibytes 2800)  # What the largest unit needs.
  execute_process(COMMAND sh "${PROJECT_SOURCE_DIR}/tools/jobs.sh" ${compiler_mebibytes}
    OUTPUT_VARIABLE compilers OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
endif()
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
set(CMAKE_JOB_POOL_COMPILE compilers)
set(CMAKE_JOB_POOL_LINK compilers)
