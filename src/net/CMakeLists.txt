kvferry_library(net
  DEPS base
  LIBS OpenSSL::SSL PkgConfig::uring PkgConfig::cares Threads::Threads)
