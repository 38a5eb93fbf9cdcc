// Compares the values that two Redis servers have for one key.
//
// DUMP does not serve for most types, because its payload depends on the server's version, and on
// the order of a hash table.
//
// Errors:  The functions accept any bytes.
// Threads: pure functions.
#pragma once

#include <string_view>
#include <vector>

namespace kvferry::route {

/// Returns the command that reads the whole value. `type` is as TYPE names it.
std::vector<std::string_view> value_read(std::string_view type, std::string_view key);

/// Takes two RESP2 replies to that command. It also returns true if `old_reply` has no value.
bool is_same_redis_value(std::string_view type, std::string_view new_reply,
                         std::string_view old_reply);

}  // namespace kvferry::route
