kvferry_library(ring_repair DEPS base ring_state)
