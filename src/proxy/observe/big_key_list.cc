#include "proxy/observe/big_key_list.h"

#include <algorithm>

namespace kvferry::observe {

void BigKeyList::add(const KeySize& size, std::string_view name) {
  const auto known =
      std::ranges::find(entries_, size.hash, [](const Entry& entry) { return entry.size.hash; });
  if (known != entries_.end()) {
    if (size.bytes >= known->size.bytes) {
      known->size = size;
    }
    return;
  }
  if (entries_.size() < kBigKeysMax) {
    entries_.push_back({.size = size, .name = std::string(name)});
    return;
  }
  const auto smallest =
      std::ranges::min_element(entries_, {}, [](const Entry& entry) { return entry.size.bytes; });
  if (size.bytes > smallest->size.bytes) {
    smallest->size = size;
    smallest->name.assign(name);
  }
}

void BigKeyList::expire(base::SteadyTime now) {
  std::erase_if(entries_,
                [now](const Entry& entry) { return now - entry.size.seen_at >= kBigKeyLifetime; });
}

}  // namespace kvferry::observe
