kvferry_library(ring_engine DEPS base resp ring_topology ring_model ring_hints ring_log ring_members)
