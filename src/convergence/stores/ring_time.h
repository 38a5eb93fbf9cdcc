// Runs the operations of a ServerStore that carry expiry times, and translates those times between
// the ring's clock and the server's. While the two agree, the calls pass through unchanged.
//
// Threads: that of the engine.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "convergence/stores/server_store.h"

namespace kvferry::convergence {

/// Returns a Redis or memcached command with `seconds` added to its absolute expiry times.
std::string with_shifted_expiry(std::string_view command, std::int64_t seconds);

void inspect_in_ring_time(ServerStore& server, std::span<const std::string> keys, Detail detail,
                          Store::Done<Inspection> done);
void write_in_ring_time(ServerStore& server, const Write& write, Store::Done<Written> done);
void load_in_ring_time(ServerStore& server, const std::string& key, std::string_view format,
                       Store::Done<Loaded> done);
void install_in_ring_time(ServerStore& server, const std::string& key, const Item& item,
                          Store::Done<StoreOutcome> done);

}  // namespace kvferry::convergence
