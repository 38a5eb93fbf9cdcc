// Context: what the roles of one replica share. The Replica owns it, and keeps `now` current.
//
// Threads: one.
#pragma once

#include <cstdint>

#include "convergence/log/journal.h"

namespace kvferry::convergence::log {

struct Counters {
  std::uint64_t elections_won = 0;
  std::uint64_t handovers = 0;
  std::uint64_t rollbacks = 0;
  std::uint64_t copies = 0;          // Those that have ended.
  std::uint64_t copy_fetches = 0;    // For entries that only some of their keys contained.
  std::uint64_t copy_pauses = 0;     // For which this replica held writes back as the leader.
  std::uint64_t stored_replies = 0;  // Retries that were answered from the tail.
  std::uint64_t gaps = 0;            // Times that a follower had to be sent entries again.
};

struct Context {
  const Group group;
  const Seat self;
  const Tuning tuning;
  Outbox& outbox;
  Journal journal;
  std::uint64_t random;  // A different start for each process.
  Now now{};
  Counters counters{};
  bool may_lead = true;

  const Marks& marks() const noexcept { return journal.marks(); }
  NodeId id() const noexcept { return group.members[self].id; }
  void send(Seat to, const Message& message) { outbox.send(group.members[to].id, message); }
  void send_to_other_voters(const Message& message) {
    for (Seat seat = 0; seat < group.members.size(); ++seat) {
      if (seat != self && group.is_voter(seat)) {
        send(seat, message);
      }
    }
  }
  /// Returns 32 bits of a linear congruential generator.
  std::uint32_t draw() noexcept {
    random = (random * 6364136223846793005U) + 1442695040888963407U;
    return static_cast<std::uint32_t>(random >> 32U);
  }
};

}  // namespace kvferry::convergence::log
