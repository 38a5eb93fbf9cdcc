// Composes the replies to `stats proxy`, `stats proxyfuncs` and `stats proxybe`, and the lines that
// scripts add to plain `stats`.
//
// Source: docs/operations.md; the names are those of memcached's built-in proxy.
// Threads: Workers call these concurrently. They only read counters.
#pragma once

#include <string>
#include <string_view>

#include "runtime/scripts/script_control.h"

namespace kvferry::runtime {

/// Appends STAT lines and END. Returns false if `words` is none of those three subcommands.
bool compose_script_stats(const ScriptControl& scripts, std::string_view words, std::string& out);
/// Returns the lines for plain `stats`, without END. `front_errors` counts unparsable requests.
std::string compose_script_rows(const ScriptControl& scripts, std::uint64_t front_errors);

}  // namespace kvferry::runtime
