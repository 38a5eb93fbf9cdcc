// Scripts on a ring over embedded or durable stores, which run them in the node's own process.
//
// Lifetime: A returned command is a view of `scratch`.
// Threads:  pure functions, apart from the script catalog.
#pragma once

#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "ring/engine/engine.h"
#include "ring/stores/scripts/script_catalog.h"
#include "store/script/ring_form.h"

namespace kvferry::convergence {

inline bool is_store_script(const redis::Request& request, const ScriptCatalog& scripts) noexcept {
  return script::is_evaluation(request.command) && scripts.holds_strings;
}

/// Returns the error for such a script while a member might not run it, and otherwise "". Without
/// this, a lock could be taken under one leader, and not be released under the next.
inline std::string_view release_refusal_of(const redis::Request& request,
                                           const ScriptCatalog& scripts, const Routing& routing) {
  return is_store_script(request, scripts) && routing.releases != Routing::Releases::Current
             ? script::kEarlierReleaseError
             : std::string_view();
}

/// Returns such a script with its caller (store/script/ring_form.h). A known digest is replaced by
/// the script's body, so that the leader needs no cache.
std::string_view store_script_command(const call::Origin& origin, const redis::Request& request,
                                      ScriptCatalog& scripts, std::string& scratch);

}  // namespace kvferry::convergence
