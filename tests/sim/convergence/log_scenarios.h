// Directed scenarios for a range's log, like those of scenarios.h for rings without logs.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/settings.h"

namespace kvferry::convergence::sim {

/// Two candidates of one term ask the same voter.
std::string run_rival_candidates(std::uint64_t seed, Safeguard removed);
/// A leader brings an entry of an earlier term to a majority, and a rival still replaces it.
std::string run_replaced_majority(std::uint64_t seed, Safeguard removed);
/// A leader that does not know of its successor receives a read.
std::string run_deposed_leader(std::uint64_t seed, Safeguard removed);
/// A read follows a write that only the leader has, and the leader then dies.
std::string run_uncommitted_read(std::uint64_t seed, Safeguard removed);
/// Besides the leader, only a replica that is copying has a write.
std::string run_write_only_on_a_copy(std::uint64_t seed, Safeguard removed);
/// A voter loses its store, and then meets the leader that it has helped to depose.
std::string run_forgotten_term(std::uint64_t seed, Safeguard removed);
/// A voter loses its store while a candidate still collects votes, and follows the old leader.
std::string run_forgotten_vote(std::uint64_t seed, Safeguard removed);
/// Of the two replicas with a write, one loses its store and the other one stops for a while.
std::string run_write_without_witness(std::uint64_t seed, Safeguard removed);
/// A leader crashes during the fsync of an entry that one follower has stored, and is elected
/// again.
std::string run_crash_before_sync(std::uint64_t seed, Safeguard removed);
/// A pop has missed without an entry, and its repetition reaches the leader after a push.
std::string run_late_repeat_of_a_pop(std::uint64_t seed, Safeguard removed);
/// A follower's store has lost a value, as it does when its clock jumps ahead.
std::string run_missed_effect(std::uint64_t seed, Safeguard removed);
/// A client in another datacenter updates a key whose overwrite has not reached the leader.
std::string run_unordered_overwrite(std::uint64_t seed, Safeguard removed);
/// A value is replaced while an emptied replica copies it in pieces.
std::string run_change_between_pieces(std::uint64_t seed, Safeguard removed);

}  // namespace kvferry::convergence::sim
