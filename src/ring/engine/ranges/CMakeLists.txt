kvferry_library(ring_ranges DEPS base resp ring_log ring_state ring_repair ring_paxos)
