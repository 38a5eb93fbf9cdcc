kvferry_library(ring_log DEPS base ring_model)
