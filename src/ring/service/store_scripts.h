// Helpers for Lua scripts on a ring over kvferry's own embedded or durable stores. Those stores run
// a script inside the node's process instead of on a Redis server.
//
// Lifetime: A returned command is a view of `scratch`.
// Threads:  Any thread may call these functions. Their only shared state is the script catalog.
#pragma once

#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "ring/stores/scripts/script_catalog.h"
#include "store/script/ring_form.h"

namespace kvferry::convergence {

inline bool is_store_script(const redis::Request& request, const ScriptCatalog& scripts) noexcept {
  return script::is_evaluation(request.command) && scripts.holds_strings;
}

/// Returns a script call for an embedded or durable store, with one more argument that describes
/// the calling client (store/script/ring_form.h). EVALSHA of a known script becomes EVAL with the
/// script's body, so that the leader need not have the script cached.
std::string_view store_script_command(const call::Origin& origin, const redis::Request& request,
                                      ScriptCatalog& scripts, std::string& scratch);

}  // namespace kvferry::convergence
