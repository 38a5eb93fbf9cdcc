// Entry is one element of a range's log. HardState is what a replica saves about that log, such as
// its term, its vote and its position.
//
// Threads: The types are plain values, which any thread may use.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "core/base/check.h"
#include "ring/log/history.h"
#include "ring/log/position.h"
#include "ring/model/codec.h"
#include "ring/model/version.h"

namespace kvferry::convergence::log {

/// Identifies a batch of client requests. Every retry of the batch has the same id, so that the
/// leader can detect duplicates. The zero id marks an entry that the leader has added by itself.
struct SubmissionId {
  NodeId coordinator = 0;
  std::uint64_t number = 0;  // Each process numbers its batches upward from a random start.

  static auto fields(auto& self) { return std::tie(self.coordinator, self.number); }
  friend bool operator==(const SubmissionId&, const SubmissionId&) = default;
};

struct SubmissionIdHash {
  std::size_t operator()(const SubmissionId& id) const noexcept {
    return id.coordinator ^ id.number;
  }
};

/// Says what a flush erases: 0 means all databases (FLUSHALL), and n + 1 means database n
/// (FLUSHDB).
using FlushScope = std::uint32_t;
inline constexpr FlushScope kAllDatabases = 0;
constexpr FlushScope flush_scope_of(std::optional<std::uint32_t> database) noexcept {
  return database ? *database + 1 : kAllDatabases;
}

/// A log entry: the outcome of one batch of requests that the leader has executed. Each term begins
/// with an empty entry, which belongs to no batch.
struct Entry {
  Position position{};
  /// A hybrid logical clock reading (see Stamp::time). Each entry of a log has a higher time than
  /// the entry before it.
  std::uint64_t time = 0;
  SubmissionId submission{};
  /// The client's consistency level requires replicas in other datacenters to store the entry too,
  /// so a majority of the voters is not enough for the reply.
  bool needs_other_datacenters = false;
  /// The encoded changes that followers apply to their stores (see model/batch.h). The log treats
  /// them as opaque bytes.
  std::string effects{};
  std::string replies{};
  /// The entry announces a FLUSHALL or a FLUSHDB, and has no effects.
  bool is_flush = false;
  FlushScope flush_scope = kAllDatabases;

  /// Whether this is the second of the two entries of a FLUSHDB. The leader adds it once the first
  /// is committed. Replicas then erase the database, and client requests may follow again.
  bool ends_flush() const noexcept { return flush_scope != kAllDatabases && !is_flush; }
  std::size_t bytes() const noexcept { return sizeof(Entry) + effects.size() + replies.size(); }
  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.position),
                          std::tuple(WithExtra{self.time, self.flush_scope}),
                          std::tie(self.submission),
                          std::tuple(FlagPair{self.needs_other_datacenters, self.is_flush}),
                          std::tie(self.effects, self.replies));
  }
};

/// Describes a FLUSHALL or FLUSHDB that is in the log but has not been carried out. No request may
/// follow its entry. The entry itself erases nothing, so it can be rolled back. Once it is
/// committed, a FLUSHALL makes all nodes empty their stores and enter a new epoch, which is named
/// by `time`. For a FLUSHDB, the leader adds a second entry that erases the database.
struct PendingFlush {
  std::uint64_t time = 0;  // The time of the flush entry, or 0 if no flush is pending.
  FlushScope scope = kAllDatabases;

  std::uint32_t database() const noexcept { return scope - 1; }
  void follow(const Entry& entry) noexcept {
    if (entry.is_flush) {
      *this = {entry.time, entry.flush_scope};
    } else if (entry.ends_flush()) {
      *this = {};
    }
  }

  static auto fields(auto& self) { return std::tuple(WithExtra{self.time, self.scope}); }
  friend auto operator<=>(const PendingFlush&, const PendingFlush&) = default;
};

/// The incarnation of each member, by member index. An incarnation is a number that grows whenever
/// the member's store has lost data.
using Incarnations = std::vector<std::uint64_t>;

enum class DataState : std::uint8_t {
  Current,  // The store holds exactly the data of the replica's log position.
  /// The store mixes old and new keys, because the replica is resynchronizing them from the leader.
  /// When it votes in an election, it compares the candidate's log position with the position that
  /// it had itself before the resynchronization began.
  Copying,
  /// The replica's store has lost data, and the replica is fetching the keys again from the leader.
  /// It may have forgotten entries that it confirmed, so its vote does not prove that a candidate
  /// has every committed entry.
  Emptied,
  /// The store has lost data, and the replica has not yet learned the current term from the voters.
  Lost,
};

/// A replica's persistent Raft state, which the store writes atomically with the data. The default
/// value describes a store that has lost its data, so a replica that has the initial data of a new
/// log must set `data_state` to Current.
struct HardState {
  DataState data_state = DataState::Lost;
  Term term = 0;
  /// The candidate that got this replica's vote in `term`, or 0 if the replica has not voted.
  NodeId voted_for = 0;
  Position position{};
  std::uint64_t time = 0;  // An upper bound on Entry::time of all entries up to `position`.
  Lineage lineage{};
  Incarnations incarnations{};
  /// The list of terms that have produced this replica's data, and the last position known to be
  /// committed. Replicas compare them to detect conflicting committed entries. The field is set
  /// only once the node saves its state in format 4.
  std::optional<Provenance> provenance{};
  /// The FLUSHALL or FLUSHDB that has an entry in the log but has not erased its keys yet, if any.
  PendingFlush flush{};

  /// Advances the position past `entry`, which must be the next entry of the log.
  void advance(const Entry& entry) {
    KVF_CHECK(entry.position.sequence == position.sequence + 1);
    lineage.extend(entry.position);
    position = entry.position;
    time = std::max(time, entry.time);
    flush.follow(entry);
  }

  /// Records that the entries up to `sequence` were committed in the term that `name` identifies.
  /// Returns whether the recorded commit position has advanced. Does nothing unless that term is
  /// the latest one in `provenance->history`.
  bool commit(const TermName& name, Sequence sequence) {
    const Span* const span = provenance ? provenance->history.find_latest(name) : nullptr;
    if (!provenance || span == nullptr) {
      return false;
    }
    const Span committed{.name = name, .id = span->id, .last = sequence};
    const bool is_news = committed > provenance->committed;
    provenance->committed = std::max(provenance->committed, committed);
    return is_news;
  }
  /// Whether a decoded hard state has the form that the log assumes.
  bool is_well_formed() const noexcept {
    const bool is_in_range = data_state <= DataState::Lost && term <= kTermMax &&
                             position.sequence <= kCounterMax && flush.time <= kCounterMax;
    const bool has_lineage = lineage.is_well_formed() && lineage.ends_with(position);
    const bool has_history = !provenance || provenance->history.is_well_formed();
    return is_in_range && has_lineage && has_history && position.term <= term;
  }

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.data_state),
                          std::tuple(WithExtra{self.term.value, self.flush}),
                          std::tie(self.voted_for, self.position, self.time, self.lineage,
                                   self.incarnations, self.provenance));
  }
};

}  // namespace kvferry::convergence::log
