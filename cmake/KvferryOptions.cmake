# Compiler settings that every target of ours shares.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "kvferry needs GCC 16, but ${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}. "
    "Put GCC 16 on the PATH or into CXX, or run tools/install_toolchain.sh. Then delete ${CMAKE_BINARY_DIR}.")
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # No source imports a module, and a scanned source cannot be part of a batch.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# All of it goes into programs. With -fPIC, which CMake would give to libraries, g++ inlines no public function.
add_compile_options(-fPIE "-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")
add_link_options(-pie)
# A large frame touches each page in turn, so it cannot jump over the guard at the end of its thread's stack.
add_compile_options(-fstack-clash-protection)
include(CheckSymbolExists)
check_symbol_exists(__GLIBC__ features.h KVFERRY_HAS_GLIBC)
if(NOT KVFERRY_HAS_GLIBC)
  add_link_options(LINKER:-z,stack-size=8388608)  # musl would give each thread only 128 KiB.
endif()
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # Nodes on different processors must place each key alike, so characters and floats behave as on x86-64.
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
# Debug checks (KVF_DCHECK) follow NDEBUG, so Release leaves them out.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_C_FLAGS_RELEASE "-O2 -DNDEBUG")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ collects its garbage only above 1 GiB. That saves a tenth of its time, and the machine code is the same.
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # g++ would copy and clear a hundred bytes with `rep movs` and `rep stos`, which take longer to start than libc to finish.
  string(APPEND CMAKE_CXX_FLAGS_RELEASE " -mstringop-strategy=libcall")
endif()

set(CMAKE_CXX_COMPILER_LAUNCHER sh "${PROJECT_SOURCE_DIR}/cmake/compile")
set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})

add_library(kvf_flags INTERFACE)
target_include_directories(kvf_flags INTERFACE "${PROJECT_SOURCE_DIR}/src")
# Its definitions have to be the same everywhere for headers to be precompiled.
target_link_libraries(kvf_flags INTERFACE fmt::fmt)
# Our code neither throws nor catches, and the clean-up code for exceptions would take a fifth of the time to compile.
target_compile_options(kvf_flags INTERFACE -fno-exceptions
  -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wold-style-cast -Wnon-virtual-dtor
  -Woverloaded-virtual $<$<CXX_COMPILER_ID:Clang>:-Wnull-dereference> -Wimplicit-fallthrough
  # g++ wants a virtual destructor even in a final class, and clang objects to that.
  $<$<CXX_COMPILER_ID:Clang>:-Wno-unnecessary-virtual-specifier>
  $<$<BOOL:${KVFERRY_WERROR}>:-Werror>)

if(KVFERRY_SANITIZE)
  # Flow through the whole tree, libraries of tests included, or reports lose their stacks.
  add_compile_options(-fsanitize=${KVFERRY_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${KVFERRY_SANITIZE})
  if(KVFERRY_SANITIZE MATCHES undefined AND NOT KVFERRY_FUZZ)
    # These check every use of a pointer, which doubles the time to compile. AddressSanitizer finds most of the same faults.
    add_compile_options(-fno-sanitize=null,alignment,vptr,pointer-overflow,object-size)
  endif()
  if(KVFERRY_SANITIZE MATCHES thread)
    # At -Og, g++ cannot inline the functions that xxHash passes by pointer, and fails if that is demanded.
    add_compile_definitions(XXH_NO_INLINE_HINTS=1)
  endif()
  # With instrumented code, g++'s flow analysis reports faults that do not exist. The dev build keeps these warnings.
  add_compile_options("$<$<CXX_COMPILER_ID:GNU>:-Wno-array-bounds;-Wno-stringop-overflow;-Wno-stringop-overread;-Wno-restrict>"
    $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()
if(KVFERRY_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
# Optimizing or instrumenting the tests would take three times as long as compiling the code that they examine.
set(KVFERRY_TEST_OPTIONS -O0)
if(KVFERRY_SANITIZE)
  list(APPEND KVFERRY_TEST_OPTIONS -fno-sanitize=undefined)
endif()
