// Owner is the interface through which the log's writer thread uses a store. Owners lists the
// stores that share one log.
//
// A value moves in two phases. The owner copies it into a batch and keeps it in memory. After the
// write, the owner replaces it with a stub if it is still the same. Reads therefore never need the
// write buffer, and a failed write loses nothing.
//
// A stub is an item that keeps its key in memory, and refers to an entry on flash for its value.
//
// Threads: The writer thread calls an owner under Owners::mutex, and does no I/O meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "store/flash/batch.h"
#include "store/flash/entry.h"
#include "store/flash/options.h"

namespace kvferry::flash {

enum class Claim : std::uint8_t {
  None,  // No item refers to the entry.
  Live,
  Dropped,  // The item was never read, and the owner has removed it.
};

class Owner {
 public:
  /// Adds the values that should leave memory.
  virtual void offer(Batch& batch, const Tuning& tuning) = 0;
  /// Reports that the item at `index` of the batch is on flash. Returns whether a stub now refers
  /// to it.
  virtual bool commit(std::size_t index, std::string_view key, std::string_view value,
                      const Entry& entry) = 0;
  /// Follows the last commit() of a batch, also if its write failed.
  virtual void end_batch() = 0;

  /// Reports to compaction whether an item still refers to `entry`. With `drops_unread`, the owner
  /// removes an item that was never read.
  virtual Claim claim(std::string_view key, const Entry& entry, bool drops_unread) = 0;
  /// Points the stub that refers to `entry` at `to`. Returns false if there is none any more.
  virtual bool relocate(std::string_view key, const Entry& entry, const Location& to) = 0;

 protected:
  ~Owner() = default;
};

struct Owners {
  /// Batch items name their owner by a number that is never reused, because it may detach while
  /// they are being written.
  struct Member {
    std::uint64_t number = 0;
    Owner* owner = nullptr;
  };

  /// Returns null if the owner has detached. REQUIRES: `mutex` is held.
  Owner* find(std::uint64_t number) const noexcept {
    for (const Member& member : members) {
      if (member.number == number) {
        return member.owner;
      }
    }
    return nullptr;
  }

  std::mutex mutex;
  std::vector<Member> members;
  std::uint64_t last_number = 0;
};

}  // namespace kvferry::flash
