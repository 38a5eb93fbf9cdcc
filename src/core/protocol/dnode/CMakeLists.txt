kvferry_library(dnode
  DEPS base
  LIBS OpenSSL::Crypto)
