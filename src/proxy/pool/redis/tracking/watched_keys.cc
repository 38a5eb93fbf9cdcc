#include "proxy/pool/redis/tracking/watched_keys.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::pool {

void WatchedKeys::add(std::string_view key, Id id) {
  auto found = index_.find(key);
  if (found == index_.end()) {
    const auto entry = entries_.insert(entries_.end(), Entry{.key = std::string(key), .ids = {}});
    found = index_.emplace(entry->key, entry).first;
    key_bytes_ += key.size();
  }
  std::vector<Id>& ids = found->second->ids;
  if (std::ranges::binary_search(ids, id)) {
    return;
  }
  if (ids.size() == ids.capacity()) {
    id_count_ -= std::erase_if(ids, [this](Id other) { return !is_present_(other); });
  }
  ids.insert(std::ranges::lower_bound(ids, id), id);
  ++id_count_;
}

bool WatchedKeys::remove(std::string_view key, Id id) {
  const auto found = index_.find(key);
  if (found == index_.end() || std::erase(found->second->ids, id) == 0) {
    return false;
  }
  --id_count_;
  if (found->second->ids.empty()) {
    extract(found->second);
  }
  return true;
}

std::vector<WatchedKeys::Id> WatchedKeys::take(std::string_view key) {
  const auto found = index_.find(key);
  return found == index_.end() ? std::vector<Id>() : extract(found->second).ids;
}

WatchedKeys::Entry WatchedKeys::take_oldest() {
  KVF_CHECK(!entries_.empty());
  return extract(entries_.begin());
}

void WatchedKeys::clear() {
  index_ = decltype(index_)();
  entries_.clear();
  key_bytes_ = id_count_ = 0;
}

WatchedKeys::Entry WatchedKeys::extract(Entries::iterator entry) {
  index_.erase(entry->key);
  key_bytes_ -= entry->key.size();
  id_count_ -= entry->ids.size();
  Entry taken = std::move(*entry);
  entries_.erase(entry);
  return taken;
}

}  // namespace kvferry::pool
