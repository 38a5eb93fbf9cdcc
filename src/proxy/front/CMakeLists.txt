kvferry_library(front
  DEPS base net takeover memcache memcache_binary resp redis_commands acl call request watch observe
  LIBS OpenSSL::Crypto)
