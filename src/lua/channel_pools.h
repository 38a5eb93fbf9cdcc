// ChannelPools maps pub/sub channel prefixes to pools, as mcp.channel_pool sets them.
//
// Source:    docs/lua.md, "Redis".
// Lifetime:  the pools must outlive it.
// Threads:   one worker.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "call/target.h"

namespace kvferry::lua {

class ChannelPools {
 public:
  /// Assigns the channels with this prefix to `pool`, replacing an earlier entry for the prefix.
  void put(std::string_view beginning, call::Target& pool);
  /// Returns the pool with the longest prefix of `channel`, or null.
  call::Target* find(std::string_view channel) const;
  bool is_empty() const { return entries_.empty(); }

 private:
  struct Entry {
    std::string beginning;
    call::Target* pool;
  };
  std::vector<Entry> entries_;  // The longest first.
};

}  // namespace kvferry::lua
