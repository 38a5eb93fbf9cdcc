// Classifies Redis requests for the replication engine, and rewrites them into the form that the
// replicas execute. An overwrite is a write that does not depend on the key's old value, and an
// update is any other write.
//
// Lifetime: A returned command is a view of the request or of `scratch`.
// Threads: Any thread may call these functions. Their only shared state is the script catalog.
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

/// Returns whether the request sets or deletes one key regardless of the old value, and has valid
/// arguments. A malformed request counts as an update instead, so that the store reports the error.
bool is_overwrite(const redis::Request& request);

/// Returns the request's bytes, with a relative expiry time converted to an absolute time based on
/// `unix_ms`, so that all replicas set the same time. is_overwrite() must be true for `request`.
std::string_view overwrite_command(const redis::Request& request, std::int64_t unix_ms,
                                   std::string& scratch);

/// Returns the error for a request that would touch keys outside its declared keys or its database,
/// and otherwise an empty text. `needs_leader` says that the request is certain to run on the
/// leader of its keys. In that case this function lets SORT with BY or GET patterns pass, and the
/// leader's store decides about it.
std::string_view refusal_of(const redis::Request& request, bool needs_leader = false);

/// Returns the error for a write command of a Redis module that the ring cannot replicate, for
/// example because its keys are unknown. Returns "" for any other request.
std::string_view module_refusal_of(const redis::Request& request);
/// Returns the reply to SCRIPT EXISTS. The reply is based on the node's catalog `scripts`, which is
/// also what EVALSHA uses.
std::string script_exists_reply(const redis::Request& request, ScriptCatalog& scripts);

/// Returns whether only the store knows the RESP3 types of the command's reply, as for a script or
/// a module's command. The node translates all other replies from RESP2 itself.
bool has_own_reply_types(const redis::Command& command);

/// Whether the request is FLUSHALL or FLUSHDB, with valid arguments.
bool is_flush(const redis::Request& request);

/// Replaces the content of `keys` with the request's keys, without duplicates. `places` is a buffer
/// that the function overwrites.
void find_distinct_keys(const redis::Request& request, redis::KeyPlaces& places,
                        std::vector<std::string_view>& keys);

/// Whether the request is FUNCTION LOAD, DELETE, FLUSH or RESTORE.
bool changes_libraries(const redis::Command& command);
/// Updates the catalog `scripts` if the request is EVAL, EVAL_RO, SCRIPT LOAD or SCRIPT FLUSH.
/// Returns whether the request has added a new script.
bool note_scripts(const redis::Request& request, ScriptCatalog& scripts);
/// Returns the request's bytes. An EVALSHA is rewritten to an EVAL with the script's body if this
/// node knows the script and another node may lack it.
std::string_view self_contained_command(const redis::Request& request, ScriptCatalog& scripts,
                                        std::string& scratch);

}  // namespace kvferry::convergence
