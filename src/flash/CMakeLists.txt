kvferry_library(flash
  DEPS base
  LIBS PkgConfig::uring PkgConfig::xxhash Threads::Threads)
