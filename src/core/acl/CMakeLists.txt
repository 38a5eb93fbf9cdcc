kvferry_library(acl
  DEPS base resp redis_commands
  LIBS OpenSSL::Crypto)
