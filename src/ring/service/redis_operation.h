// Turns a Redis request into the engine's Operation.
// The engine versions a ring's keys. An overwrite is a write that does not depend on the old value,
// and an update is any other write.
//
// Lifetime: A returned command is a view of the request or of `scratch`.
// Threads: pure functions, apart from the script catalog.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "ring/engine/state/operation.h"
#include "ring/stores/scripts/script_catalog.h"

namespace kvferry::convergence {

/// Whether the request sets or deletes one key whatever its value is, with valid arguments. A
/// malformed one is an update, so that the store reports the error.
bool is_overwrite(const redis::Request& request);

/// Returns the bytes of an overwrite, with a relative expiry time made absolute.
/// is_overwrite() must hold for `request`.
std::string_view overwrite_command(const redis::Request& request, std::int64_t unix_ms,
                                   std::string& scratch);

/// Returns the error for a request that reaches beyond its declared keys or its database, and
/// nothing otherwise. If only a leader can run it, that leader's store judges the patterns of SORT.
std::string_view refusal_of(const redis::Request& request, bool needs_leader = false);

/// Returns the error for a module's write whose keys the ring cannot know, or "".
std::string_view module_refusal_of(const redis::Request& request);
/// Answers SCRIPT EXISTS with the scripts that EVALSHA would run.
std::string script_exists_reply(const redis::Request& request, ScriptCatalog& scripts);

/// Whether only a store knows the RESP3 types of the command's reply, as for a script or a module.
/// All other replies are translated from RESP2.
bool has_own_reply_types(const redis::Command& command);

/// Whether the request is FLUSHALL or FLUSHDB, with valid arguments.
bool is_flush(const redis::Request& request);

/// Replaces `keys` with those of the request, each once. `places` is scratch space.
void find_distinct_keys(const redis::Request& request, redis::KeyPlaces& places,
                        std::vector<std::string_view>& keys);

/// Whether the request is FUNCTION LOAD, DELETE, FLUSH or RESTORE.
bool changes_libraries(const redis::Request& request);
/// Keeps `scripts` up to date with EVAL, SCRIPT LOAD and SCRIPT FLUSH. Returns whether the request
/// has brought a new script.
bool note_scripts(const redis::Request& request, ScriptCatalog& scripts);
/// Returns the bytes of the request, with EVALSHA made EVAL if the script is known and another
/// node may lack it.
std::string_view self_contained_command(const redis::Request& request, ScriptCatalog& scripts,
                                        std::string& scratch);

}  // namespace kvferry::convergence
