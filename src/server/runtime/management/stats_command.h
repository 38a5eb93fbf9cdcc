// StatsCommand: answers memcached's `stats` for the whole server. It adds the rows of scripts,
// routes and TLS to those of compose_stats().
//
// Threads: any. It reads only counters and its own copy of the settings.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "config/model.h"
#include "core/watch/hub.h"
#include "proxy/front/service.h"
#include "server/runtime/control_context.h"
#include "server/runtime/scripts/script_control.h"
#include "server/runtime/stores/shared_store.h"
#include "server/stats/mcrouter_stats.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

class StatsCommand {
 public:
  /// The references must outlive this object.
  struct Setup {
    const ControlContext& control;
    config::Model settings;  // The configuration at the start.
    std::size_t workers = 0;
    stats::StatsRegistry& registry;
    SharedStore& store;
    const front::ClientLimit& clients;
    watch::Hub& watch;
    const ScriptControl* scripts = nullptr;  // Null if there are no scripts.
  };

  explicit StatsCommand(Setup setup) : setup_(std::move(setup)) {}

  /// Appends the reply to `stats <words>`. Returns false if there is no such list.
  bool run(std::string_view words, std::string& out) const;
  /// Restarts the clock behind `time_since_server_cert_refresh`.
  void on_certificates_loaded();
  void on_reload(bool has_succeeded) { mcrouter_.on_reload(has_succeeded); }

 private:
  void append_routes(std::string& out) const;
  std::string script_rows() const;
  std::string tls_rows() const;

  Setup setup_;
  mutable stats::McrouterStats mcrouter_{setup_.registry, setup_.settings};
  std::atomic<std::int64_t> certificates_loaded_at_{0};  // Unix time in seconds.
};

}  // namespace kvferry::runtime
