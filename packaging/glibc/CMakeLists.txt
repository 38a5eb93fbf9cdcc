# Defines kvf_old_glibc. A program that is built on Debian 12 and links it runs on glibc 2.28 and later.
add_library(kvf_glibc_compat OBJECT EXCLUDE_FROM_ALL compat.c)
target_compile_options(kvf_glibc_compat PRIVATE -Wall -Wextra)
add_library(kvf_old_glibc INTERFACE)
target_link_libraries(kvf_old_glibc INTERFACE kvf_glibc_compat $<TARGET_OBJECTS:kvf_glibc_compat>)
# GNU ld would drop a stub that only the static libstdc++ needs, because that comes later on its command line.
target_link_options(kvf_old_glibc INTERFACE LINKER:--no-as-needed)

# kvferry_glibc_stub(<name> <soversion> <symbol>@<version>...)
#
# By 2.34, glibc had moved these functions into libc and given them new versions. A stub library makes the linker record the
# old library and the old version, which every later glibc still accepts. Only the linker reads the stubs.
function(kvferry_glibc_stub name soversion)
  set(code "")
  set(versions "")
  foreach(symbol IN LISTS ARGN)
    string(REGEX MATCH "(.+)@(.+)" symbol "${symbol}")
    string(APPEND code "void ${CMAKE_MATCH_1}(void) {}\n")
    string(APPEND symbols_${CMAKE_MATCH_2} " ${CMAKE_MATCH_1};")
    list(APPEND versions ${CMAKE_MATCH_2})
  endforeach()
  list(REMOVE_DUPLICATES versions)
  set(script "")
  foreach(version IN LISTS versions)
    string(APPEND script "GLIBC_${version} {${symbols_${version}} };\n")
  endforeach()
  set(stem "${CMAKE_CURRENT_BINARY_DIR}/${name}")
  file(CONFIGURE OUTPUT "${stem}.c" CONTENT "${code}")
  file(CONFIGURE OUTPUT "${stem}.map" CONTENT "${script}")
  add_library(kvf_stub_${name} SHARED EXCLUDE_FROM_ALL "${stem}.c")
  # These options replace the project's, which are for programs.
  set_target_properties(kvf_stub_${name} PROPERTIES OUTPUT_NAME ${name} SOVERSION ${soversion} COMPILE_OPTIONS -fno-builtin
    LINK_OPTIONS "-nostdlib;LINKER:--version-script=${stem}.map" LINK_DEPENDS "${stem}.map")
  target_link_libraries(kvf_old_glibc INTERFACE kvf_stub_${name})
endfunction()

set(thread_functions create detach join once sigmask key_create key_delete getspecific setspecific
  attr_getstacksize attr_setguardsize attr_setstacksize
  mutex_timedlock mutex_trylock mutexattr_destroy mutexattr_init mutexattr_settype
  rwlock_destroy rwlock_init rwlock_rdlock rwlock_unlock rwlock_wrlock)
list(TRANSFORM thread_functions REPLACE "(.+)" "pthread_\\1@2.2.5")
kvferry_glibc_stub(pthread 0 ${thread_functions} __pthread_key_create@2.2.5 pthread_setname_np@2.12
  pthread_getattr_default_np@2.18 pthread_setattr_default_np@2.18)
kvferry_glibc_stub(dl 2 dladdr@2.2.5 dlclose@2.2.5 dlerror@2.2.5 dlopen@2.2.5 dlsym@2.2.5)
kvferry_glibc_stub(rt 1 timer_create@2.3.3 timer_delete@2.3.3 timer_settime@2.3.3)

add_executable(kvf_glibc_probe EXCLUDE_FROM_ALL probe.cc)
target_link_libraries(kvf_glibc_probe PRIVATE kvf_old_glibc)
target_link_options(kvf_glibc_probe PRIVATE -static-libstdc++ -static-libgcc)
set_target_properties(kvf_glibc_probe PROPERTIES SKIP_BUILD_RPATH ON)
