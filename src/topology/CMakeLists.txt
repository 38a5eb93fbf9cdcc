kvferry_library(topology
  SOURCES
    sources.cc
  HEADERS
    layout.h
    source.h
    sources.h
  DEPS base net resp placement backend)
