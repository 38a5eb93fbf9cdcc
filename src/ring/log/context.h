// Context: what the roles of one replica share. The Replica owns it, and keeps `now` current.
//
// Threads: one.
#pragma once

#include <cstdint>

#include "ring/log/journal.h"
#include "ring/model/report.h"

namespace kvferry::convergence::log {

struct Context {
  const Group group;
  const MemberIndex self;
  const Tuning tuning;
  Outbox& outbox;
  Counters& counters;
  Journal journal;
  std::uint64_t random;  // A different start for each process.
  base::SteadyTime now{};
  bool may_lead = true;
  bool is_closed = false;  // The range has changed, so the leader takes no new requests.
  /// An unordered update on some voter may have discarded the effects of entries up to this one.
  Sequence discarded = 0;

  const HardState& hard_state() const noexcept { return journal.hard_state(); }
  NodeId id() const noexcept { return group.members[self].id; }
  void send(MemberIndex to, const Message& message) { outbox.send(group.members[to].id, message); }
  void send_to_other_voters(const Message& message) {
    for (MemberIndex index = 0; index < group.members.size(); ++index) {
      if (index != self && group.is_voter(index)) {
        send(index, message);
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
