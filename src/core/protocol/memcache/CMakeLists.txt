kvferry_library(memcache DEPS base LIBS OpenSSL::Crypto)
