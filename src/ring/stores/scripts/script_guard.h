// ScriptGuard: wraps the scripts that reach a node's Redis servers without passing the engine.
//
// Those are reads at DC_ONE, calls with unversioned keys, and calls without keys on a ring that has
// no logs. They get Wrapper::Guard, which keeps them out of the version database. The guard also
// keeps SCRIPT LOAD from filling a server, and updates the catalog's listing before it passes on
// the reply to a change of libraries, so that the client's next FCALL finds the new source.
//
// Lifetime: the constructor's arguments must outlive this object, which must outlive its calls.
// Threads:  one worker.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "ring/stores/redis_log/redis_recorder.h"

namespace kvferry::convergence {

class ScriptGuard {
 public:
  /// `own_store` receives the guard's own requests. It always leads to the node's present store.
  ScriptGuard(call::CallPool& calls, ScriptCatalog& catalog, call::Target& own_store,
              std::string_view hash_tag)
      : calls_(calls), own_store_(own_store), recorder_(catalog, hash_tag) {}

  /// Sends `request`, or what replaces it, to `store`.
  void send(call::Target& store, call::Call& call, const redis::Request& request);

 private:
  class FirstCall;
  class LibraryChange;

  void send_script(call::Target& store, call::Call& call, const redis::Request& request);
  void send_load(call::Target& store, call::Call& call, const redis::Request& request);
  /// Sends the command in `bytes_` in place of `request`.
  void send_composed(call::Target& store, call::Call& call, const redis::Request& request);

  call::CallPool& calls_;
  call::Target& own_store_;
  RedisRecorder recorder_;
  std::string bytes_;
  std::vector<std::string_view> words_;
};

}  // namespace kvferry::convergence
