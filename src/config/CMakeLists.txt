kvferry_library(config
  DEPS base net redis_commands acl placement backend route ring_gossip ring_managed
  LIBS PkgConfig::yaml)
