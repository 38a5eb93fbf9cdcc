// Makes a script check its own calls, for a Redis server that does not know the client's user.
//
//   EVAL body count keys... arguments...   becomes
//   EVAL with_check(body) count keys... arguments... check_argument(...)
//
// The result is an ordinary script, so whichever node runs it needs no knowledge of the check. The
// check hides the server's `redis` table from the body, and the functions that lead to it. It
// refuses a command that the command table lacks, because it cannot find that command's keys.
//
// Source:  The errors are those of redis-server 7.0.
// Threads: The functions are pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/acl/command_rules.h"
#include "core/acl/user.h"

namespace kvferry::acl {

/// Whether a rule or a role of `user`, or an entry of the listener's `denied`, forbids anything.
bool is_restricted(const User& user, const CommandRules& denied) noexcept;

/// Returns `body` behind the check. Its lines keep their numbers.
std::string with_check(std::string_view body);
/// Returns the rules as the check reads them. `denied` and `open` are those of
/// ScriptRules::describe(). A call must be allowed in each of `databases`.
std::string check_argument(const User& user, const CommandRules& denied, const CommandRules* open,
                           std::span<const std::uint32_t> databases);

}  // namespace kvferry::acl
