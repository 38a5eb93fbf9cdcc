// RedisManagement: the process-wide state behind Redis's INFO, CONFIG and LATENCY HISTOGRAM.
//
// Threads: Workers may call it concurrently, once all of them have started.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "proxy/backend/options.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/later_reply.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/service.h"
#include "server/stats/rate_meter.h"
#include "server/stats/redis_settings.h"
#include "server/stats/redis_totals.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"

namespace kvferry::runtime {

/// A KVFERRY command that a worker passes to the control thread.
struct RedisOperation {
  std::vector<std::string> words;  // The subcommand of KVFERRY, and its arguments.
  resp::Version version = resp::Version::Two;
  std::shared_ptr<front::LaterReply> reply;
};

class RedisManagement {
 public:
  /// The references must outlive this object.
  struct Setup {
    stats::StatsRegistry& registry;
    store::Store& store;
    const base::MemoryBudget& budget;
    front::ClientLimit& clients;
    base::Log& log;
    std::size_t workers = 0;
    std::function<std::string_view()> io_engine;
    /// Runs a KVFERRY command on the control thread.
    std::function<void(RedisOperation)> operate;
  };
  explicit RedisManagement(Setup setup);

  base::Log& log() const noexcept { return setup_.log; }
  front::Console& console() noexcept { return console_; }

  /// `asker` holds the options of the client's listener, and `monitors` belong to its pool.
  /// This appends the sections of INFO that `names` selects to `out`.
  void info(const front::RespOptions& asker, const front::Reach& reach,
            const std::vector<backend::LatencyMonitor>& monitors,
            std::span<const std::string_view> names, std::string& out);
  stats::RedisSettings settings(const front::RespOptions& asker);
  /// Applies all of `changes` or none. Returns the error text, which is empty after a success.
  std::string change_settings(const front::RespOptions& asker, const stats::RedisSettings& changes);
  void reset_statistics() { figures_.reset(); }
  std::vector<front::RedisHost::CommandLatency> latencies() const;
  /// Copies a KVFERRY command and passes it to the control thread, which answers through `reply`.
  void operate(std::span<const std::string_view> args, resp::Version version,
               const std::shared_ptr<front::LaterReply>& reply) const {
    setup_.operate({.words = std::vector<std::string>(args.begin(), args.end()),
                    .version = version,
                    .reply = reply});
  }

 private:
  stats::SettingsPlace place_of(const front::RespOptions& asker);

  Setup setup_;
  std::size_t clients_max_;  // The most clients that the descriptor limit allows.
  front::Console console_;
  stats::RedisTotals figures_;
  stats::RateMeter<3> rates_;
};

}  // namespace kvferry::runtime
