#include "lua/channel_pools.h"

#include <algorithm>

namespace kvferry::lua {

void ChannelPools::put(std::string_view beginning, call::Target& pool) {
  std::erase_if(entries_, [&](const Entry& entry) { return entry.beginning == beginning; });
  const auto place = std::ranges::find_if(
      entries_, [&](const Entry& entry) { return entry.beginning.size() < beginning.size(); });
  entries_.insert(place, Entry{.beginning = std::string(beginning), .pool = &pool});
}

call::Target* ChannelPools::find(std::string_view channel) const {
  const auto found = std::ranges::find_if(
      entries_, [&](const Entry& entry) { return channel.starts_with(entry.beginning); });
  return found == entries_.end() ? nullptr : found->pool;
}

}  // namespace kvferry::lua
