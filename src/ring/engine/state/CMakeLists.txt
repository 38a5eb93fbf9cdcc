kvferry_library(ring_state DEPS base ring_topology ring_model ring_hints ring_log ring_members)
