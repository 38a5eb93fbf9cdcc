// KeyWatch detects changes to one key, as Redis's WATCH does. Storing, editing, touching, removing,
// evicting and expiring all count, even if the old value is written back.
//
//   Store::watch() -> others write -> Store::has_changed() -> Store::unwatch()
//
// Lifetime: Store::unwatch() must be called before the watch or the store is destroyed.
// Threads: the lock of the key's shard guards it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "store/cache/key.h"

namespace kvferry::store {

struct KeyWatchTag;

class KeyWatch : private base::ListHook<KeyWatchTag> {
 public:
  explicit KeyWatch(std::string_view key) : bytes_(key), key_(bytes_) {}
  KeyWatch(const KeyWatch&) = delete;
  KeyWatch& operator=(const KeyWatch&) = delete;

  const Key& key() const noexcept { return key_; }

 private:
  friend class KeyWatches;
  template <typename T, typename Tag>
  friend class base::List;

  std::string bytes_;
  Key key_;  // Of bytes_.
  bool has_changed_ = false;
};

/// The watches of one shard. While there are none, a write pays one comparison.
class KeyWatches {
 public:
  void add(KeyWatch& watch);
  void remove(KeyWatch& watch) noexcept;
  static bool has_changed(const KeyWatch& watch) noexcept { return watch.has_changed_; }
  /// Marks every watch of `key` as changed.
  void note_change(const Key& key) noexcept {
    if (count_ != 0) [[unlikely]] {
      tell(key);
    }
  }

 private:
  static constexpr std::size_t kLists = 64;
  using List = base::List<KeyWatch, KeyWatchTag>;

  List& list_of(const Key& key) noexcept { return (*lists_)[key.hash % kLists]; }
  void tell(const Key& key) noexcept;

  std::size_t count_ = 0;
  std::unique_ptr<std::array<List, kLists>> lists_;  // Allocated for the first watch.
};

}  // namespace kvferry::store
