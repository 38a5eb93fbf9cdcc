kvferry_library(ring_backup DEPS base ring_ranges ring_keyspace)
