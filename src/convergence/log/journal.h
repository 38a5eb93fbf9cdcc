// Journal: one replica's copy of the log: its marks, its tail, and its store's pending operations.
//
// The marks run ahead of the store. A role that promises something that they record, such as a
// vote, first waits for the Ticket of the operation that stores them.
//
// Lifetime: The Storage outlives it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "convergence/log/ports.h"
#include "convergence/log/tail.h"

namespace kvferry::convergence::log {

/// Numbers the operations of the store from 1, apart from copies.
using Ticket = std::uint64_t;

class Journal {
 public:
  Journal(Storage& storage, Marks marks);

  const Marks& marks() const noexcept { return marks_; }
  /// The change is stored by the next operation that writes, or else by save().
  Marks& edit() noexcept {
    is_dirty_ = true;
    return marks_;
  }
  /// Stores the marks if they have changed. Returns a ticket that covers all earlier operations.
  Ticket save();

  /// While the replica is current, the tail ends at its position, apart from pending execute()s.
  Tail& tail() noexcept { return tail_; }
  /// Empties the tail, and lets it continue after `last`.
  void restart_tail(const Position& last);

  /// Gives `entry` the next position in the present term and a time, and has the store run the
  /// requests. The entry enters the tail with their effects and replies.
  Ticket execute(Entry entry, std::string_view requests, std::int64_t unix_ms);
  Ticket read(std::string_view requests);
  /// Appends entries of the leader, which must follow the position.
  Ticket follow(std::vector<Entry> entries);
  /// Runs the effects of `entries`, and leaves the position and the tail as they are.
  Ticket replay(std::span<const Entry> entries);
  Ticket inspect(std::span<const std::string> keys);
  /// Copies `keys`, or all keys if there is none. The journal must be idle.
  void copy(NodeId source, std::span<const std::string> keys);

  bool is_stored(Ticket ticket) const noexcept { return ticket <= completed_; }
  bool is_idle() const noexcept { return completed_ == issued_ && !is_copying_; }

  /// Returns the ticket of the operation that has ended, and takes the effects from `result`.
  Ticket on_stored(StorageResult& result);
  void on_copied() noexcept { is_copying_ = false; }

 private:
  struct Executing {
    Ticket ticket = 0;
    Entry entry;
  };

  void advance(const Entry& entry);

  Storage& storage_;
  Marks marks_;
  Tail tail_;
  std::deque<Executing> executing_;
  Ticket issued_ = 0;
  Ticket completed_ = 0;
  bool is_dirty_ = false;
  bool is_copying_ = false;
};

}  // namespace kvferry::convergence::log
