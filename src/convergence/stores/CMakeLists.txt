kvferry_library(convergence_stores
  HEADERS
    node_store.h
  DEPS base net call pool convergence_model)
