kvferry_library(ring_keyspace DEPS base resp ring_ranges)
