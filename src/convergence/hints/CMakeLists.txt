kvferry_library(convergence_hints
  DEPS base placement ring_topology convergence_model
  LIBS Threads::Threads)
