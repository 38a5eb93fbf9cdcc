kvferry_library(config
  DEPS base net redis_commands acl placement backend route ring_gossip
  LIBS PkgConfig::yaml)
