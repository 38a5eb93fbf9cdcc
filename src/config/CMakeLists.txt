kvferry_library(config
  DEPS base net redis_commands acl placement backend route ring_membership
  LIBS PkgConfig::yaml)
