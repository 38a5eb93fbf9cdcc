kvferry_library(ring_members DEPS base ring_model)
