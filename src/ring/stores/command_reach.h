// What a command can read or add, as far as its name and its length show.
//
// Errors:  both functions accept any bytes, and assume the most for a command that they do not
// know. Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::convergence {

/// Whether the reply to this Redis or memcached read depends only on the keys that it names.
bool reads_only_named_keys(std::string_view command, bool is_redis) noexcept;

/// Works like Store::added_elements() for a Redis command. Deleting a key counts as a pop.
std::optional<std::int64_t> elements_added_by(std::string_view command) noexcept;

}  // namespace kvferry::convergence
