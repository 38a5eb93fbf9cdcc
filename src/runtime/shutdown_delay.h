// ShutdownDelay: keeps a server serving for `shutdown_delay` after it was asked to stop, so that
// load balancers see /readyz fail before the listeners close.
//
// Threads: control.
#pragma once

#include <functional>
#include <utility>

#include "base/clock.h"
#include "net/timer.h"
#include "runtime/control_context.h"

namespace kvferry::runtime {

class ShutdownDelay {
 public:
  struct Handlers {
    std::function<void()> on_stopping;  // Runs at the first request to stop.
    std::function<void()> on_elapsed;
  };

  ShutdownDelay(const ControlContext& control, Handlers handlers)
      : control_(control),
        handlers_(std::move(handlers)),
        timer_(net::Timer::Callback::to<&ShutdownDelay::on_timer>(this)) {}

  /// Records a request to stop. Returns true if the drain must wait for `on_elapsed`. Only the
  /// first request waits, and a second one cancels the wait.
  bool postpones(base::Millis delay);
  bool is_stopping() const { return is_stopping_; }

 private:
  void on_timer() const { handlers_.on_elapsed(); }

  const ControlContext& control_;
  Handlers handlers_;
  net::Timer timer_;
  bool is_stopping_ = false;
};

}  // namespace kvferry::runtime
