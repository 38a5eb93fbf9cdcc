// ResizePlan holds one pool as two files describe it, and makes the configuration of each step.
//
// The resize stands in for the pool's servers. Its listener therefore asks for the servers' login,
// speaks TLS if they do, and numbers the databases as they do.
//
// Threads: The functions read files, so they belong on the control thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "config/model.h"
#include "core/base/result.h"
#include "proxy/route/tiers/move_control.h"
#include "server/cli/resize/resize_state.h"

namespace kvferry::cli {

/// The names of the clients' two pools in the configuration of a step, which errors and metrics
/// show.
inline constexpr std::string_view kOldPoolName = "resize-old";
inline constexpr std::string_view kNewPoolName = "resize-new";

struct ResizeFiles {
  std::string old_path{};
  std::string new_path{};
  std::string pool{};  // If empty, the files must leave no choice.
};

class ResizePlan {
 public:
  /// Fails unless the two files describe a pool whose keys can be moved.
  static base::Result<ResizePlan> load(const ResizeFiles& files);

  /// Prepares the listener. `tls` has only the certificate and the key, if any.
  base::Result<void> listen_at(const config::Endpoint& endpoint, const net::TlsOptions& tls);
  void serve_metrics_at(const config::Endpoint& endpoint) {
    process_.admin.emplace().endpoint = endpoint;
  }
  config::Model model_of(ResizeStep step, const std::shared_ptr<route::MoveControl>& mover) const;

  const ResizeFiles& files() const { return files_; }
  /// Returns the address at which the proxies reach the listener, once that has `port`.
  config::Endpoint entrance(std::uint16_t port) const;
  bool has_fixed_servers() const { return !old_.has_topology(); }
  bool holds_cache() const { return old_.holds_cache() && new_.holds_cache(); }
  bool flushes_returning_servers() const {
    return old_.options.on_return == backend::OnReturn::Flush;
  }
  std::uint32_t first_database() const { return old_.options.redis.db_base; }
  /// These change only with the settings that decide where a key lies.
  std::string old_digest() const;
  std::string new_digest() const;

 private:
  base::Result<void> ask_for_login(const std::string& user, const config::Secret& password);

  ResizeFiles files_;
  config::PoolConfig old_;
  config::PoolConfig new_;
  config::ProcessOptions process_;
  config::RouteConfig clients_;  // It lacks the spec.
};

}  // namespace kvferry::cli
