// Tail: the latest entries of a log, in memory. They let a follower catch up without copying keys,
// and a retried submission find its reply.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <unordered_map>

#include "core/base/clock.h"
#include "ring/log/entry.h"

namespace kvferry::convergence::log {

class Tail {
 public:
  explicit Tail(const Position& last) noexcept : base_(last) {}

  /// The tail has all entries after base(), up to last().
  const Position& base() const noexcept { return base_; }
  const Position& last() const noexcept {
    return slots_.empty() ? base_ : slots_.back().entry.position;
  }
  /// The entries after this one still have their effects.
  Sequence oldest() const noexcept { return std::max(base_.sequence, released_); }
  const Entry& at(Sequence sequence) const;
  base::SteadyTime appended_at(Sequence sequence) const {
    return slots_.at(sequence - base_.sequence - 1).appended_at;
  }
  /// Moves an entry out, which saves a copy. The caller must take_back() all before any other
  /// change.
  Entry lend(Sequence sequence);
  void take_back(std::span<Entry> entries);
  /// Returns null if no entry of the tail belongs to the submission.
  const Entry* find(const SubmissionId& id) const;
  /// Returns the size of the entries after `sequence`, as far as the tail has them.
  std::size_t bytes_after(Sequence sequence) const;

  /// `entry` must follow last().
  void append(Entry entry, base::SteadyTime now);
  /// Frees the effects up to `stable`, which no member needs any more, and drops such entries
  /// wholly if they were appended before `expired`.
  void release(Sequence stable, base::SteadyTime expired);
  /// Frees the oldest effects and entries until at most `bytes_max` are left, but none after
  /// `last_dropped`.
  void trim(std::size_t bytes_max, Sequence last_dropped);

 private:
  struct Slot {
    Entry entry;
    std::uint64_t bytes_before = 0;  // The size of all earlier entries that were ever appended.
    base::SteadyTime appended_at{};
  };

  void release_next();
  void drop_oldest();

  Position base_;
  std::deque<Slot> slots_;
  std::unordered_map<SubmissionId, Sequence, SubmissionIdHash> sequences_;
  std::uint64_t bytes_appended_ = 0;
  std::size_t bytes_held_ = 0;
  std::size_t effect_bytes_ = 0;  // A part of `bytes_held_`.
  Sequence released_ = 0;
};

}  // namespace kvferry::convergence::log
