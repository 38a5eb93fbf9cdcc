// What a request of a Redis client asks of the ring: whether it writes, who has to be asked, how
// replies are compared.
//
//   the owners of its keys        at the consistency level for reads or for writes
//   the own store                 reads without a key: KEYS, SCAN, DBSIZE ...
//   all nodes                     what changes every store: SCRIPT LOAD, FLUSHALL ...
//
// Which is which follows from the command table (protocol/redis_commands). A request writes when it
// may change something, so SUNIONSTORE and SORT with STORE do, and TTL does not; the original has
// it the other way round, and loses what SUNIONSTORE has written in other racks. TTL has the
// stricter one of the two levels, so that it promises no less than there.
//
// A read whose replies differ between equal replicas, such as HGETALL or PTTL, keeps its level and
// gets a comparison that fits it (reply_match.h).
//
// Threads:   constant once made.
#pragma once

#include <cstdint>
#include <vector>

#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/request.h"
#include "ring/replication/quorum.h"

namespace kvferry::ring {

/// What the pool is set to, or a client for its connection.
struct Levels {
  Consistency read = Consistency::DcOne;
  Consistency write = Consistency::DcOne;
  bool fails_over = true;  // Reads at DC_ONE may be answered by another rack.

  /// These, but for what `wanted` sets.
  Levels with(const LevelOverride& wanted) const noexcept {
    return {.read = wanted.read.value_or(read),
            .write = wanted.write.value_or(write),
            .fails_over = fails_over};
  }

  friend bool operator==(const Levels&, const Levels&) = default;
};

struct RequestPlan {
  enum class Reach : std::uint8_t { Owners, OwnStore, AllNodes };

  Reach reach = Reach::Owners;
  Quorum::Terms terms{};
};

class RequestPlanner {
 public:
  RequestPlanner();

  /// `request` is complete.
  RequestPlan plan(const redis::Request& request, const Levels& levels) const;

 private:
  struct Trait {
    RequestPlan::Reach reach = RequestPlan::Reach::Owners;
    bool is_nondeterministic = false;
    bool takes_stricter_level = false;
    ReplyMatch match = ReplyMatch::Exact;
  };

  static Trait trait_of(const redis::Command& command);

  std::vector<Trait> traits_;  // By CommandId.
};

}  // namespace kvferry::ring
