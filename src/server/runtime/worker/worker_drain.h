// WorkerDrain ends a worker: it waits until the clients' requests are answered, and stops the loop.
//
//   Serving --begin()--> Draining --the deadline passes--> Closing
//
// The loop stops in either of the last two phases, once no session and no work of the ring is left.
//
// Lifetime: The arguments of its constructor outlive it.
// Threads:  Only its worker may use it.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/log.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::runtime {

class WorkerListeners;
class WorkerTargets;

class WorkerDrain {
 public:
  WorkerDrain(net::Loop& loop, base::Log& log, WorkerListeners& listeners, WorkerTargets& targets)
      : loop_(loop), log_(log), listeners_(listeners), targets_(targets) {}

  /// Starts the drain, or replaces its deadline. The loop does not stop while there is no deadline.
  void begin(std::optional<base::SteadyTime> deadline);
  bool has_begun() const { return phase_ != Phase::Serving; }

 private:
  enum class Phase : std::uint8_t { Serving, Draining, Closing };

  void check();
  void close_remaining();
  bool finish_requests();

  net::Loop& loop_;
  base::Log& log_;
  WorkerListeners& listeners_;
  WorkerTargets& targets_;
  net::Timer timer_{net::Timer::Callback::to<&WorkerDrain::check>(this)};
  std::optional<base::SteadyTime> deadline_;
  std::optional<base::SteadyTime> script_deadline_;  // It is set when the last client has left.
  Phase phase_ = Phase::Serving;
};

}  // namespace kvferry::runtime
