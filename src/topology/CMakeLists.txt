kvferry_library(topology
  HEADERS
    layout.h
    source.h
  DEPS base net resp placement backend)
