// Overlay: the database as jobs see it, which is the engine's data below the uncommitted changes.
//
// One cache holds the changes together with recently read values. It has two generations: entries
// go into the young one, and seal() drops the old one when the young one is full. A change is in
// the young generation when it is sealed, and is committed before the next seal(), so the cache
// never drops a change that the engine lacks.
//
// A cached version record goes out of date when its item gets a version. It is read only while the
// item has none, so it is never in a younger generation than the item that overrides it.
//
// The engine is the ordered map on disk. To seal the changes is to close them as one commit.
//
// Lifetime: a view that find() returns is valid until the next call that is not const.
// Threads:  one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/counter.h"
#include "core/base/result.h"
#include "store/durable/change_group.h"
#include "store/durable/engine/batch.h"
#include "store/durable/engine/entry_table.h"
#include "store/durable/engine/snapshot.h"
#include "store/durable/layout.h"

namespace kvferry::durable {

class Overlay {
 public:
  using Value = std::optional<std::string_view>;  // Nothing stands for an absent key.

  explicit Overlay(std::size_t cache_bytes) : generation_bytes_(cache_bytes / 2) {}

  /// Without an engine, every read that misses the cache fails.
  /// The engine must stay valid until it is replaced here.
  void set_engine(const LayeredSource* engine) noexcept { engine_ = engine; }
  /// Forgets everything, and frees its memory.
  void clear();

  /// While `reach` is Memory, a read that would need the disk fails.
  void set_reach(Reach reach) noexcept { reach_ = reach; }
  /// Announces a find(). The cache misses of the keys that are announced together overlap.
  void prefetch(std::string_view key);
  /// Loads the entries of the announced keys, as the next find() would.
  void load_announced();
  base::Result<Value> find(std::string_view key);
  /// Works like find(), but returns nothing unless the cache or a write buffer knows the key.
  std::optional<Value> find_recent(std::string_view key);
  /// Counts the calls of find() whose result may not have been committed.
  std::uint64_t uncommitted_finds() const noexcept { return uncommitted_finds_; }
  /// Has each finished lookup in the engine add to `counter`, which must outlive this object.
  void count_lookups(base::Counter& counter) noexcept { lookups_ = &counter; }
  /// Calls `visit` for the pairs of `range` in key order, including uncommitted changes.
  base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const;
  /// Works like scan(), but leaves out the engine's tables.
  base::Result<void> scan_recent(const KeyRange& range, const PairVisitor& visit) const;
  /// See Source::disk_bytes().
  std::uint64_t disk_bytes(const KeyRange& range) const {
    const bool may_read = engine_ != nullptr && reach_ == Reach::Disk;
    return may_read ? engine_->snapshot()->layers().tables->disk_bytes(range) : 0;
  }
  /// Copies the change into the cache. A `value` of nothing removes the key. Returns the size of
  /// the value that it replaces, if that was set since the save point, and otherwise 0.
  /// The same job can extend the value by `spare_bytes` without a further copy.
  std::size_t set(std::string_view key, Value value, std::size_t spare_bytes = 0);
  /// Declares the set() just before a blind write. REQUIRES: find_recent() did not know the key.
  void mark_blind(std::string_view key);
  bool has_blind_writes() const noexcept { return !blind_.empty(); }
  /// Returns by how much the counts of `state`, which has all changes, exceed the truth.
  base::Result<Counts> displaced(const State& state) const;

  /// roll_back() undoes the calls of set() since the last set_save_point() or seal().
  void set_save_point();
  void roll_back();

  /// Returns the memory that the cache has gained since the last seal(), and that of the undo log.
  std::size_t growth_bytes() const noexcept {
    return young_.used_bytes() - sealed_bytes_ + undo_values_.size();
  }
  /// Adds the changes since the last seal() to `batch`.
  void write_changes(Batch& batch);
  /// Starts a new group of changes. The group before the one that ends must be in the engine.
  void seal();

  /// Handles the failure of the sealed group's commit, by dropping all uncommitted changes. The
  /// failed batch may be in the engine's log, so the old values of its keys become the new changes.
  /// So do those of the keys that a flush of that batch would change. `committed` and `dropped` are
  /// the states without and with the uncommitted changes.
  void revert(const State& committed, const State& dropped);

 private:
  struct Undo {
    std::string_view key;  // It lies in an entry.
    Entry::Kind kind;
    std::size_t value_at;  // An index of `undo_values_`.
    std::size_t value_bytes;
  };

  Entry* find_entry(std::string_view key, std::uint64_t hash) const noexcept;
  Entry& write(std::string_view key, std::uint64_t hash, Entry::Kind kind, std::string_view value,
               std::size_t spare_bytes = 0);
  const Entry* find_cached(std::string_view key, std::uint64_t hash);
  base::Result<void> scan_over(const Source& source, const KeyRange& range,
                               const PairVisitor& visit) const;
  void restore(const std::string& key);
  void restore_versions(const State& committed, std::uint32_t database);
  bool may_cache(std::size_t value_bytes) const noexcept;
  std::vector<const Entry*> changes_in(const KeyRange& range) const;

  const std::size_t generation_bytes_;
  const LayeredSource* engine_ = nullptr;
  Reach reach_ = Reach::Disk;
  std::vector<std::uint64_t> announced_;
  std::uint64_t uncommitted_finds_ = 0;
  base::Counter* lookups_ = nullptr;
  EntryTable young_;
  EntryTable old_;
  std::size_t sealed_bytes_ = 0;
  ChangeGroup dirty_;  // An entry that was hidden since is no longer marked as dirty.
  ChangeGroup sealed_;
  std::vector<const Entry*> blind_;
  std::vector<const Entry*> sealed_blind_;
  std::size_t saved_blind_count_ = 0;
  std::vector<Undo> undo_;
  std::vector<Entry*> saved_;  // The entries with `is_saved`.
  std::string undo_values_;
  // The last value that the engine returned. A command reads its key again when it writes.
  std::string read_key_;
  std::string read_value_;
};

}  // namespace kvferry::durable
