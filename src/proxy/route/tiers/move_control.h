// MoveControl passes orders from `kvferry pool resize` to its KeyMover, and reports back.
//
// Threads: any. No client's request uses it.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace kvferry::route {

enum class MoveTask : std::uint8_t {
  None,
  Count,            // It changes nothing.
  CountLeftovers,   // The same, without measuring the keys.
  RemoveLeftovers,  // Deletes each key that is not where the warm pool places it.
  Move,
};

/// Maps each address to the first address of its server, because a server can have several.
using ServerIdentities = std::map<std::string, std::string>;

struct MoveOrder {
  MoveTask task = MoveTask::None;
  ServerIdentities identities{};
  std::uint32_t first_database = 0;  // Those below it belong to others.
  bool keeps_two_values = false;     // See TierRoute::keeps_two_values().

  friend bool operator==(const MoveOrder&, const MoveOrder&) = default;
};

/// The keys that one server will pass to another.
struct KeyFlow {
  std::uint64_t bytes = 0;          // Their memory on the first server.
  std::uint64_t largest_bytes = 0;  // For Redis, the largest reply that a key was tried with.
};

struct KeyCounts {
  std::uint64_t placed = 0;    // The keys that are where the warm pool places them.
  std::uint64_t to_move = 0;   // Those of them that the cold pool places elsewhere.
  std::uint64_t unowned = 0;   // The other keys.
  std::uint64_t arrived = 0;   // Those of them that are where the cold pool places them.
  std::uint64_t on_added = 0;  // All keys on the servers that only the cold pool has.
  std::map<std::pair<std::string, std::string>, KeyFlow> flows{};  // By the servers' identities.
};

struct MoveReport {
  // These describe the present order.
  bool is_done = false;
  std::uint32_t failed_rounds = 0;  // Since the last round without an error.
  std::string error{};              // The first one of the latest round.

  KeyCounts counts{};  // The result of the latest Count.
  std::uint64_t removed = 0;
  std::uint64_t moved = 0;
};

class MoveControl {
 public:
  struct NumberedOrder {
    MoveOrder order{};
    std::uint64_t number = 0;
  };

  /// Replaces the order, unless it is the same. The mover then begins a new round.
  void give(MoveOrder order) {
    const std::scoped_lock lock(mutex_);
    if (order != present_.order) {
      present_ = {.order = std::move(order), .number = present_.number + 1};
      report_ = {.counts = report_.counts, .removed = report_.removed, .moved = report_.moved};
    }
  }
  MoveReport report() const {
    const std::scoped_lock lock(mutex_);
    return report_;
  }

  // The mover calls these.
  NumberedOrder order() const {
    const std::scoped_lock lock(mutex_);
    return present_;
  }
  bool is_present(std::uint64_t number) const {
    const std::scoped_lock lock(mutex_);
    return number == present_.number;
  }
  /// Of a report about an earlier order, only the totals count.
  void tell(std::uint64_t number, const MoveReport& report) {
    const std::scoped_lock lock(mutex_);
    if (number == present_.number) {
      report_ = report;
    }
    report_.removed = report.removed;
    report_.moved = report.moved;
  }

 private:
  mutable std::mutex mutex_;
  NumberedOrder present_;
  MoveReport report_;
};

}  // namespace kvferry::route
