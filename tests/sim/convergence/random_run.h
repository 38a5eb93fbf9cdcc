// A run in which the seed chooses the ring, the workload and the faults.
//
// Each seed enables only some kinds of request and of fault, because a few kinds that repeat reach
// rare states more often than an even mixture of all.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/settings.h"
#include "tests/sim/convergence/run.h"

namespace kvferry::convergence::sim {

enum class RingKind : std::uint8_t {
  Any,  // Most rings use logs, some switch to them under load, and some stay without.
  WithoutLogs,
  WithFailovers,  // As Any, in two datacenters that take turns in ordering.
};

/// Returns the first violation of an invariant, or an empty string.
std::string run_random(std::uint64_t seed, Statistics& statistics,
                       Safeguard removed = Safeguard::None, RingKind kind = RingKind::Any);
/// The same for a ring with an id, whose operator makes one mistake (mistakes.h).
std::string run_random_mistake(std::uint64_t seed, Statistics& statistics,
                               Safeguard removed = Safeguard::None);
/// The same for a ring in which one store is a copy, or was put back (forks.h).
std::string run_random_fork(std::uint64_t seed, Statistics& statistics,
                            Safeguard removed = Safeguard::None);
/// The same for a ring in which one store is damaged, or one clock is stepped (store_faults.h).
std::string run_random_doubt(std::uint64_t seed, Statistics& statistics);
/// The same for a ring with slow disks, small steps of its clocks, and many flushes.
std::string run_random_routine(std::uint64_t seed, Statistics& statistics);

/// Any of these runs, in a ring that begins with one range, and whose clients flush its databases.
std::string run_random_flushes(std::uint64_t seed, Statistics& statistics,
                               Safeguard removed = Safeguard::None);
/// A node joins or leaves amid flushes, and any one node dies meanwhile and stays away.
std::string run_random_change(std::uint64_t seed, Statistics& statistics);
/// Two distant datacenters order all writes, through cuts, failovers and deaths of the relay.
std::string run_random_sites(std::uint64_t seed, Statistics& statistics);
/// As run_random(), with several nodes in each rack, so that most nodes rarely exchange a status.
std::string run_random_sparse(std::uint64_t seed, Statistics& statistics);

}  // namespace kvferry::convergence::sim
