#include "server/cli/process/watchdog.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "server/cli/process/service_manager.h"

namespace kvferry::cli {
namespace {

/// A few late rounds in a row do not end the process.
constexpr int kRoundsPerTimeout = 4;

}  // namespace

Watchdog::Watchdog(runtime::Server& server)
    : server_(server), timer_(net::Timer::Callback::to<&Watchdog::on_timer>(this)) {
  if (const std::optional<base::Micros> timeout = watchdog_timeout()) {
    interval_ = *timeout / kRoundsPerTimeout;
    // The loop's clock has stood still during the start, so the first round begins in the loop.
    answers_ = std::make_shared<Answers>();
    server_.control_loop().timers().arm(timer_, server_.control_loop().now());
  }
}

void Watchdog::ping_workers() {
  const auto& workers = server_.workers().all();
  answers_ = std::make_shared<Answers>(workers.size());
  has_logged_ = false;
  for (std::size_t index = 0; index < workers.size(); ++index) {
    workers[index]->ping([answers = answers_, index] { (*answers)[index] = true; });
  }
}

void Watchdog::arm() {
  net::Loop& loop = server_.control_loop();
  loop.timers().arm(timer_, loop.now() + interval_);
}

void Watchdog::on_timer() {
  // Workers end during a drain, and the manager then applies its stop timeout instead.
  if (server_.is_draining()) {
    return;
  }
  const auto silent = std::ranges::find_if(
      *answers_, [](const std::atomic<bool>& has_answered) { return !has_answered; });
  if (silent == answers_->end()) {
    // The next round makes up for a lost message.
    static_cast<void>(notify_service_manager("WATCHDOG=1"));
    ping_workers();
  } else if (!std::exchange(has_logged_, true)) {
    server_.log().write(base::LogLevel::Error, "app",
                        "a worker does not respond; withholding the watchdog's keep-alive",
                        {{"worker", std::to_string(silent - answers_->begin())}});
  }
  arm();
}

}  // namespace kvferry::cli
