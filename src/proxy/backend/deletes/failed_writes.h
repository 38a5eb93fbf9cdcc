// FailedWrites remembers the keys that a request has failed to write on one server, because the
// server may then hold values that the application has replaced elsewhere.
//
// A pool that diverts keys logs them as deletes. For `on_return: flush` alone, a mark suffices.
//
// Lifetime: It copies what it needs from its arguments.
// Threads:  one worker.
#pragma once

#include <memory>
#include <string>

#include "core/call/call.h"
#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/backend/health.h"
#include "proxy/backend/options.h"

namespace kvferry::backend {

class FailedWrites {
 public:
  static bool are_wanted(const PoolOptions& pool) {
    return pool.diversion.by_ejection || pool.on_return == OnReturn::Flush;
  }

  /// `uses` have the server's numbers for the databases. `log` may be null.
  FailedWrites(const PoolOptions& pool, std::shared_ptr<BackendHealth> health,
               std::shared_ptr<DeleteLog> log, const KeyUses& uses);

  /// Reports the outcome of the request. One of kvferry's own limits is no failure of the server.
  void note(call::Failure failure) const;
  /// Calls note() when `call` is answered.
  void watch(call::Call& call) const;

 private:
  std::shared_ptr<BackendHealth> health_;
  std::shared_ptr<DeleteLog> log_;
  LogLimit limit_;
  std::string records_;
  bool has_writes_ = false;
};

}  // namespace kvferry::backend
