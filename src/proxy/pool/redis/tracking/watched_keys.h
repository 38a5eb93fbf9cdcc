// WatchedKeys: the table of the keys that listeners watch, in the order of their arrival.
//
// A listener that leaves is not looked for. Its id is removed when a key's list has to grow.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/base/delegate.h"

namespace kvferry::pool {

class WatchedKeys {
 public:
  using Id = std::uint64_t;
  struct Entry {
    std::string key;
    std::vector<Id> ids;  // In ascending order.
  };

  /// `is_present` returns whether the listener with an id still exists.
  /// add() calls it, so its object must outlive the table.
  explicit WatchedKeys(base::Delegate<bool(Id)> is_present) : is_present_(is_present) {}

  void add(std::string_view key, Id id);
  /// Returns whether `id` was watching `key`.
  bool remove(std::string_view key, Id id);
  /// Removes `key`, and returns the ids that were watching it.
  std::vector<Id> take(std::string_view key);
  /// Removes the oldest key. The table must not be empty.
  Entry take_oldest();
  void clear();

  std::size_t size() const { return index_.size(); }
  std::size_t id_count() const { return id_count_; }
  /// Returns the size of all names and ids.
  std::size_t bytes() const { return key_bytes_ + (sizeof(Id) * id_count_); }

 private:
  using Entries = std::list<Entry>;

  Entry extract(Entries::iterator entry);

  base::Delegate<bool(Id)> is_present_;
  Entries entries_;
  std::unordered_map<std::string_view, Entries::iterator> index_;  // The views are into entries_.
  std::size_t key_bytes_ = 0;
  std::size_t id_count_ = 0;
};

}  // namespace kvferry::pool
