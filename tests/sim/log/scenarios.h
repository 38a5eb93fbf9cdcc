// Scripted runs for the safeguards whose absence random runs rarely show. Each returns the first
// violation, or an empty string.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/log/random_run.h"

namespace kvferry::convergence::log::sim {

/// A majority stores an entry of an earlier term, and a later leader replaces it all the same.
std::string run_replaced_majority(std::uint64_t seed, const Weakness& weakness);
/// A leader that has been replaced without knowing it gets a read.
std::string run_deposed_leader(std::uint64_t seed, const Weakness& weakness);
/// A read follows a write that only the leader has, and the leader dies.
std::string run_uncommitted_read(std::uint64_t seed, const Weakness& weakness);
/// Only a copying replica has a write besides the leader, and the leader dies.
std::string run_write_only_on_a_copy(std::uint64_t seed, const Weakness& weakness);
/// A replica restarts after its rollback, before it has copied anything.
std::string run_restart_in_a_copy(std::uint64_t seed, const Weakness& weakness);
/// A replica loses its store, and then hears only from a leader that it has helped to replace.
std::string run_forgotten_term(std::uint64_t seed, const Weakness& weakness);
/// One of five replicas votes, loses its store, and then confirms a write of the old leader.
std::string run_forgotten_vote(std::uint64_t seed, const Weakness& weakness);

}  // namespace kvferry::convergence::log::sim
