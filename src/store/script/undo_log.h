// UndoLog: the keys that a script may have written, each with its item from before the script.
//
// Threads: One at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/script/storage.h"

namespace kvferry::script {

class UndoLog {
 public:
  /// Call it before each write of `key`. `deletes` says that the write is a deletion. Returns false
  /// if the log has outgrown kUndoBytesMax, and the write must not run.
  bool save(std::string_view key, bool deletes, Storage& storage);
  /// Call it after a write that may have enlarged `key`, which must have been saved.
  void measure(std::string_view key, Storage& storage);
  /// Returns about how much memory the measured keys take beyond their old values.
  std::size_t growth_bytes() const noexcept { return growth_bytes_; }
  void roll_back(Storage& storage);
  /// Call it after a flush of `database`, or of all. Their keys are then rolled back to absent.
  void note_flush(std::optional<std::uint32_t> database);
  /// Forgets all keys.
  void clear();

  /// Calls `use(key, item)` with the present item of each key that has changed. The deletion of a
  /// missing key counts too, because a cache may have evicted a key that other replicas have. A
  /// key that was created and removed again gets two calls, because WATCH must tell it from that.
  template <typename Use>
  void for_each_change(Storage& storage, Use use) const {
    for (const Saved& saved : saved_) {
      const std::optional<Item> item = storage.find(key_of(saved));
      const bool has_come_and_gone = saved.was_created && !item;
      if (has_come_and_gone) {
        use(key_of(saved), std::optional(Item{}));
      }
      if (has_come_and_gone || item != item_of(saved) || (saved.is_deleted && !item)) {
        use(key_of(saved), item);
      }
    }
  }

 private:
  struct Saved {
    std::size_t key_at = 0;  // In `bytes_`, where the value follows the key.
    std::size_t key_bytes = 0;
    std::size_t value_bytes = 0;
    std::size_t growth_bytes = 0;
    std::optional<Item> item{};  // Without its value.
    bool is_deleted = false;
    bool was_created = false;  // It was missing at first, but present before a later write.
  };

  std::string_view key_of(const Saved& saved) const;
  std::optional<Item> item_of(const Saved& saved) const;
  Saved* find(std::string_view key);

  std::vector<Saved> saved_;
  std::string bytes_;
  std::size_t growth_bytes_ = 0;
  std::unordered_map<std::string, std::size_t> later_places_;  // Of all keys but the first few.
};

}  // namespace kvferry::script
