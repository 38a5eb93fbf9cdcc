// Composes a get of several keys, and finds the item of each key in its reply.
//
// Threads: The functions are pure.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/memcache/request.h"

namespace kvferry::route {

/// Returns the request for `line`, which is a get or gets with single spaces and a line end. Sets
/// `keys` to its keys. Both view `line`.
memcache::Request read_batch(memcache::Command command, std::string_view line,
                             std::vector<std::string_view>& keys);

/// Sets `items` to the item of each of `keys` in the whole `reply`, from VALUE to the line end
/// after the value. A missing key gets an empty view. Returns false if the reply does not end with
/// END, or has an item that no key is left for. Some proxies return the items in an order of their
/// own.
bool find_items(std::span<const std::string_view> keys, std::string_view reply,
                std::vector<std::string_view>& items);

}  // namespace kvferry::route
