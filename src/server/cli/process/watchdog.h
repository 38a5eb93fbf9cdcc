// Watchdog: sends the service manager a keep-alive each time that every worker has answered a ping.
//
// A stuck worker or control thread therefore stops the keep-alives, and the manager restarts the
// process.
//
// Threads: control. Workers only set their flag of the current round.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "core/base/clock.h"
#include "core/net/timer.h"
#include "server/runtime/server.h"

namespace kvferry::cli {

class Watchdog {
 public:
  /// Does nothing unless the service manager asks for keep-alives. `server` must have started, and
  /// must outlive the watchdog.
  explicit Watchdog(runtime::Server& server);
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

 private:
  using Answers = std::vector<std::atomic<bool>>;

  void ping_workers();
  void arm();
  void on_timer();

  runtime::Server& server_;
  base::Micros interval_{};
  std::shared_ptr<Answers> answers_;  // One flag for each worker, which may outlive the watchdog.
  bool has_logged_ = false;           // The log already names a worker that misses this round.
  net::Timer timer_;
};

}  // namespace kvferry::cli
