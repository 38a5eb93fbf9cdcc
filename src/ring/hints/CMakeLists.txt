kvferry_library(ring_hints
  DEPS base placement ring_topology ring_model
  LIBS Threads::Threads)
