kvferry_library(store
  DEPS base flash
  LIBS PkgConfig::xxhash)
# A record's accessors are just above the size that g++ inlines at -O2, and every request calls them.
target_compile_options(kvf_store PRIVATE "$<$<CXX_COMPILER_ID:GNU>:--param=max-inline-insns-single=200;--param=inline-unit-growth=100>")
# A precompiled header would bring its own values of these parameters.
set_target_properties(kvf_store PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
