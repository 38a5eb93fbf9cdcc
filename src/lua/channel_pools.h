// ChannelPools: which pool has the messages of a channel, where a script says so
// (mcp.channel_pool).
//
// Source:    docs/lua.md, "Several keys, transactions, waiting commands".
// Lifetime:  pools outlive it.
// Threads:   one worker.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "call/target.h"

namespace kvferry::lua {

class ChannelPools {
 public:
  /// Channels that begin with `beginning` are for `pool`. A later word about the same ones counts.
  void put(std::string_view beginning, call::Target& pool);
  /// The pool with the longest beginning of `channel`; null: none.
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
