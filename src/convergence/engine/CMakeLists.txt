kvferry_library(convergence_engine
  HEADERS
    engine.h
    operation.h
  DEPS base ring_topology convergence_model convergence_hints)
