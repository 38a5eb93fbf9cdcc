# Defines kvferry-standalone, which tools/package puts in the tarball and the image. It consists of the same objects as
# kvferry, and contains every library but glibc. It needs g++ and the static libraries of Debian's development packages.
if(NOT (KVFERRY_HAS_ROCKSDB AND KVFERRY_HAS_URING AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU"))
  return()
endif()

# Debian has no static fmt. These options make g++ emit the functions that fmt's shared library would provide.
file(CONFIGURE OUTPUT fmt_library.cc CONTENT "#include <fmt/format.h>\n")
add_library(kvf_fmt_archive STATIC EXCLUDE_FROM_ALL "${CMAKE_CURRENT_BINARY_DIR}/fmt_library.cc")
target_link_libraries(kvf_fmt_archive PRIVATE fmt::fmt-header-only)
target_compile_options(kvf_fmt_archive PRIVATE
  -fkeep-inline-functions -fno-inline-functions -fno-inline-small-functions -fno-inline-functions-called-once -fno-ipa-sra)

add_executable(kvferry-standalone EXCLUDE_FROM_ALL $<TARGET_OBJECTS:kvferry> ${objects})
set(archives rocksdb ssl crypto uring yaml cares xxhash md snappy lz4 zstd bz2 z)
list(TRANSFORM archives REPLACE "(.+)" "-l:lib\\1.a")
target_link_libraries(kvferry-standalone PRIVATE kvferry_archive kvf_fmt_archive ${archives} kvf_liblua)
# The durable store looks RocksDB's functions up by name.
target_link_options(kvferry-standalone PRIVATE -static-libstdc++ -static-libgcc
  LINKER:--undefined=rocksdb_open "LINKER:--export-dynamic-symbol=rocksdb_*")
set_target_properties(kvferry-standalone PROPERTIES LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_subdirectory("${PROJECT_SOURCE_DIR}/packaging/glibc" "${PROJECT_BINARY_DIR}/glibc")
  target_link_libraries(kvferry-standalone PRIVATE kvf_old_glibc)
  # With a run path, the program would load the stub libraries in place of glibc's.
  set_target_properties(kvferry-standalone PROPERTIES SKIP_BUILD_RPATH ON)
endif()
