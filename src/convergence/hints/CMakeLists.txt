kvferry_library(convergence_hints
  HEADERS
    hint_queues.h
  DEPS base convergence_model)
