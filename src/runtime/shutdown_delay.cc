#include "runtime/shutdown_delay.h"

#include <string>

namespace kvferry::runtime {

bool ShutdownDelay::postpones(base::Millis delay) {
  if (std::exchange(is_stopping_, true)) {
    timer_.cancel();
    return false;
  }
  handlers_.on_stopping();
  if (delay == base::Millis(0)) {
    return false;
  }
  control_.log->write(base::LogLevel::Notice, "app", "not ready; serving until the delay ends",
                      {{"delay_ms", std::to_string(delay.count())}});
  control_.loop->timers().arm(timer_, control_.loop->now() + delay);
  return true;
}

}  // namespace kvferry::runtime
