kvferry_library(ring_paxos DEPS base resp ring_state ring_repair)
