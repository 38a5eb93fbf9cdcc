// Finds the keys that get another server when one configuration replaces another.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/runtime/fleet/placed_pools.h"

namespace kvferry::runtime {

/// The code and the hint of the warning about a KeyMove with `leaves_staying_server`.
inline constexpr std::string_view kKeyMoveCode = "W80";
inline constexpr std::string_view kKeyMoveHint =
    "clients miss those keys, and their old values return if the change is undone; "
    "'kvferry pool resize' moves them, and a server that replaces another must take its name";
/// The hint about a KeyMove with `hides_data`.
inline constexpr std::string_view kDataMoveHint =
    "a reload is refused, because the pool holds data that clients would no longer find; "
    "'kvferry pool resize' moves the keys, and a restart accepts the file as it is";

struct KeyMove {
  std::string pool{};
  std::string text{};  // Such as "0 % of the keys get another server".
  bool leaves_staying_server = false;
  bool hides_data = false;  // It does, and the pool holds data before and after.
};

/// Returns the servers that a running pool has discovered, or null.
using LayoutFinder = std::function<std::shared_ptr<const topology::Layout>(const PlacedPool&)>;

/// Returns an entry for each pool of either list. A pool is compared with the one of the same name,
/// or else with a removed pool with which it shares a server. `layout_of`, if set, is asked about
/// the pools of `before` that find their servers in DNS.
std::vector<KeyMove> find_key_moves(const PlacedPools& before, const PlacedPools& after,
                                    const LayoutFinder& layout_of = {});

}  // namespace kvferry::runtime
