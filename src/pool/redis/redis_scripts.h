// RedisScripts: lets EVALSHA find its script at whatever server its keys are.
//
//   the server has run the script since it was connected to    EVALSHA as it came
//   else, when the pool knows the body                          SCRIPT LOAD, EVALSHA
//   NOSCRIPT all the same (it was told to forget its scripts)   SCRIPT LOAD, EVALSHA, once more
//   in a transaction, in a very large request                   EVAL
//
// "Once more" only while nothing that the client has sent later can have run at that server, but
// for scripts that are missing too: those wait for each other and are sent again in their order.
// Otherwise the client hears NOSCRIPT, as from the server itself. Two requests written as one call
// have nothing in between them, and one reply too many, which is dropped here.
//
// Lifetime:  of the pool. A RedisScriptCall lives from send() to the last part of its reply.
// Threads:   one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/intrusive_list.h"
#include "call/call.h"
#include "fanout/room.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_backend.h"
#include "pool/redis/redis_shared.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

class RedisScriptCall;
struct ScriptCallTag;

/// What a command has to do with scripts.
enum class ScriptUse : std::uint8_t {
  None,
  Eval,     // Its first argument is a script.
  EvalSha,  // ... the SHA1 of one.
  Load,     // SCRIPT LOAD
  Flush,    // SCRIPT FLUSH
};
ScriptUse script_use(const redis::Command& command) noexcept;

/// A transaction in other words.
struct SpelledBlock {
  std::string bytes;
  std::vector<redis::QueuedCommand> commands;
};

class RedisScripts {
 public:
  /// `shared` is the pool's and outlives this.
  RedisScripts(const PoolContext& context, RedisShared& shared)
      : context_(context), shared_(shared) {}
  RedisScripts(const RedisScripts&) = delete;
  RedisScripts& operator=(const RedisScripts&) = delete;

  /// `request`, which is complete, is about to be sent: keeps the body of a script that is in it,
  /// and forgets all when the servers are told to.
  void note(const redis::Request& request);
  /// What every server has to answer to `request`; empty when that cannot be told.
  static std::string expected_reply(const redis::Request& request);
  /// Sends `request`, which is EVALSHA and complete, over `lane` of `backend`, or answers `parent`.
  void send(RedisBackend& backend, backend::Backend& lane, call::Call& parent,
            const redis::Request& request);
  /// `request`, which is complete, as EVAL; empty when it is not EVALSHA of a script that is known.
  std::string spell_out(const redis::Request& request);
  /// `block` with EVAL in the place of EVALSHA, the first time for each script whose body is known.
  /// False: there is nothing to change.
  bool spell_out(const redis::Block& block, SpelledBlock& spelled);

 private:
  friend class RedisScriptCall;

  void remember(std::string_view body);
  using Calls = base::List<RedisScriptCall, ScriptCallTag>;

  /// The body of a script that the server is to be given before it is asked for it over `link`;
  /// null when it has got it, or nobody knows the body.
  std::shared_ptr<const std::string> missing_body(RedisBackend& backend, const backend::Link& link,
                                                  const ScriptDigest& digest);
  /// The same for a server that has not got it, unless it is on its way over `link` already.
  std::shared_ptr<const std::string> body_to_load(const backend::Link& link,
                                                  const ScriptDigest& digest);
  void note_known(RedisBackend& backend, const ScriptDigest& digest);
  /// `missing` was answered with NOSCRIPT.
  void on_missing(RedisScriptCall& missing);
  /// Something that `answered`'s client has sent later than those that wait at that link has run.
  void on_run(const RedisScriptCall& answered);
  template <typename Use>
  void take_waiting(const RedisScriptCall& like, Use use);

  PoolContext context_;
  RedisShared& shared_;
  Calls asked_;    // Written to a link.
  Calls waiting_;  // Answered with NOSCRIPT, while later ones of their client are asked.
  /// Hashes of bodies that were put into the cache, as long as it has lost none.
  std::array<std::size_t, 256> remembered_{};
  std::uint64_t losses_ = 0;
};

}  // namespace kvferry::pool
