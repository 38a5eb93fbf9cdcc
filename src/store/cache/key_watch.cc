#include "store/cache/key_watch.h"

namespace kvferry::store {

void KeyWatches::add(KeyWatch& watch) {
  if (lists_ == nullptr) {
    lists_ = std::make_unique<std::array<List, kLists>>();
  }
  watch.has_changed_ = false;
  list_of(watch.key()).push_back(watch);
  ++count_;
}

void KeyWatches::remove(KeyWatch& watch) noexcept {
  if (watch.is_linked()) {
    watch.unlink();
    --count_;
  }
}

void KeyWatches::tell(const Key& key) noexcept {
  List& list = list_of(key);
  for (KeyWatch* watch = list.front(); watch != nullptr; watch = list.next(*watch)) {
    // Only hashes are compared. A collision merely makes a transaction retry.
    watch->has_changed_ = watch->has_changed_ || watch->key().hash == key.hash;
  }
}

}  // namespace kvferry::store
