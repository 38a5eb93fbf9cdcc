#include "server/runtime/worker/worker_drain.h"

#include <utility>

#include "core/base/check.h"
#include "server/runtime/worker/worker_listeners.h"
#include "server/runtime/worker/worker_targets.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kDrainCheckInterval{10};
/// After a drain, closed clients and running scripts get this long to finish their outstanding
/// calls.
constexpr base::Millis kDrainGrace{1000};

}  // namespace

void WorkerDrain::begin(std::optional<base::SteadyTime> deadline) {
  if (phase_ == Phase::Serving) {
    phase_ = Phase::Draining;
    targets_.routes().stop_moving();
    listeners_.drain();
    targets_.node().drain();
  }
  deadline_ = deadline;
  check();
}

void WorkerDrain::check() {
  listeners_.sweep();
  const bool has_clients = listeners_.has_retired();
  convergence::WorkerService* const ring = targets_.node().convergence_service();
  if (ring != nullptr && !has_clients) {
    ring->on_clients_gone();
  }
  // The node is not over until other nodes have confirmed its writes.
  if (deadline_ && !has_clients && targets_.node().is_over()) {
    if (finish_requests()) {
      loop_.stop();
      return;
    }
  } else if (deadline_ && loop_.now() >= *deadline_) {
    KVF_CHECK(phase_ != Phase::Closing || loop_.now() < *deadline_ + kDrainGrace);
    close_remaining();
  }
  loop_.timers().arm(timer_, loop_.now() + kDrainCheckInterval);
}

void WorkerDrain::close_remaining() {
  if (std::exchange(phase_, Phase::Closing) != Phase::Closing) {
    log_.write(base::LogLevel::Warning, "app",
               "drain deadline reached, closing the remaining clients", {});
  }
  listeners_.close_retired();
  targets_.shut();
}

/// Fails the requests that no client waits for. Returns false while a route still runs, or a script
/// that has time left.
bool WorkerDrain::finish_requests() {
  targets_.shut();
  if (!script_deadline_) {
    script_deadline_ = loop_.now() + kDrainGrace;
  }
  return targets_.routes().is_idle() &&
         (!targets_.has_busy_scripts() || loop_.now() >= *script_deadline_);
}

}  // namespace kvferry::runtime
