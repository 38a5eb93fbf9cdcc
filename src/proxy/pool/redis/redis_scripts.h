// RedisScripts makes EVALSHA work on whichever server has its keys, by loading the script there:
//
//   the server has run the script since the last connect   EVALSHA unchanged
//   otherwise, if the pool knows the body                  SCRIPT LOAD, EVALSHA
//   NOSCRIPT anyway, as after SCRIPT FLUSH                 SCRIPT LOAD, EVALSHA, as one retry
//   in a transaction or a very large request               EVAL
//
// The retry happens only if none of the client's later commands can have run on that server. Later
// EVALSHAs that also got NOSCRIPT wait for each other, and are retried in order. In all other cases
// the client gets NOSCRIPT. SCRIPT LOAD and EVALSHA are written as one call, so nothing comes
// between them, and the reply to SCRIPT LOAD is dropped.
//
// Lifetime: the pool owns it. A RedisScriptCall lives from send() to the last part of its reply.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/script_notes.h"
#include "proxy/fanout/room.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_shared.h"

namespace kvferry::pool {

class RedisScriptCall;
struct ScriptCallTag;

using redis::script_use;
using redis::ScriptUse;

/// A transaction in which EVAL replaces EVALSHA.
struct SpelledBlock {
  std::string bytes;
  std::vector<redis::QueuedCommand> commands;
};

class RedisScripts {
 public:
  /// `shared` must outlive this object.
  RedisScripts(const PoolContext& context, RedisShared& shared)
      : context_(context), shared_(shared), notes_(shared.scripts) {}
  RedisScripts(const RedisScripts&) = delete;
  RedisScripts& operator=(const RedisScripts&) = delete;

  /// Call this before sending the complete `request`.
  void note(const redis::Request& request) { notes_.note(request); }
  /// Returns the reply that every server must give to `request`, or "" if it is not predictable.
  static std::string expected_reply(const redis::Request& request);
  /// Sends the complete EVALSHA `request` over `lane` of `backend`, or answers `parent` with an
  /// error.
  /// `lane` holds the connections for the request's RESP version and database. It and `backend`
  /// must live until `parent`, the client's call, is answered.
  void send(RedisBackend& backend, backend::Backend& lane, call::Call& parent,
            const redis::Request& request);
  /// Rewrites the complete `request` as EVAL. Returns "" unless it is EVALSHA of a cached script.
  std::string spell_out(const redis::Request& request);
  /// Copies `block` to `spelled`, with EVAL in place of the first EVALSHA of each cached script.
  /// Returns false if there is nothing to replace.
  /// `spelled` must be empty, because the function appends to it.
  bool spell_out(const redis::Block& block, SpelledBlock& spelled);

 private:
  friend class RedisScriptCall;

  using Calls = base::List<RedisScriptCall, ScriptCallTag>;

  /// Returns the body to load before EVALSHA on `link`, or null if the server has the script or the
  /// body is not cached.
  std::shared_ptr<const std::string> missing_body(RedisBackend& backend, const backend::Link& link,
                                                  const redis::ScriptDigest& digest);
  /// Returns the cached body for a server that lacks it, unless a load is in flight on `link`.
  std::shared_ptr<const std::string> body_to_load(const backend::Link& link,
                                                  const redis::ScriptDigest& digest);
  void note_known(RedisBackend& backend, const redis::ScriptDigest& digest);
  /// Reports that `missing` has received NOSCRIPT.
  void on_missing(RedisScriptCall& missing);
  /// Reports that `answered` has run, so its client's earlier calls on that link cannot be retried.
  void on_run(const RedisScriptCall& answered);
  template <typename Use>
  void take_waiting(const RedisScriptCall& like, Use use);

  PoolContext context_;
  RedisShared& shared_;
  Calls asked_;    // Written to a link.
  Calls waiting_;  // These got NOSCRIPT, and wait for their client's later calls.
  redis::ScriptNotes notes_;
};

}  // namespace kvferry::pool
