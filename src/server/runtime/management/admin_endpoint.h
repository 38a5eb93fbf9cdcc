// AdminEndpoint: the admin HTTP port (`kvferry: admin:`), which a reload may open, move or close.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/model.h"
#include "core/admin/admin_server.h"
#include "core/admin/metrics_model.h"
#include "core/base/result.h"
#include "server/runtime/control_context.h"

namespace kvferry::runtime {

class AdminEndpoint {
 public:
  struct Handlers {
    std::function<admin::MetricsModel()> collect_metrics;
    /// Reloads the configuration and returns the error text, which is empty after a success.
    std::function<std::string()> reload;
    /// Returns the warnings of the latest reload, as lines of text.
    std::function<std::string()> reload_warnings = [] { return std::string(); };
    /// Returns why the server wants no new clients, or nothing if it is ready for them.
    std::function<std::string_view()> why_unready = [] { return std::string_view(); };
    /// If set, this registers further routes on each server that is opened.
    std::function<void(admin::AdminServer&)> add_routes{};
  };

  /// What prepare() has read from the files.
  struct Secrets {
    std::string token{};
    net::TlsContextPtr tls{};
  };

  /// `control` must outlive this object. The handlers run on the control thread, for HTTP requests.
  AdminEndpoint(const ControlContext& control, Handlers handlers)
      : control_(control), handlers_(std::move(handlers)) {}

  /// Listens as `process.admin` says, or closes the port if that is unset. If a new address cannot
  /// be bound, the old one stays open. With `reuse_port`, a port that is opened now may be shared
  /// with another process.
  base::Result<Secrets> prepare(const config::ProcessOptions& process, bool reuse_port = false);
  /// Gives a port that has stayed open the result of prepare(). A reload that fails in between thus
  /// keeps the old token and certificate.
  void commit(Secrets secrets);
  /// Closes the listener for good. Its connections stay open.
  void stop_listening();
  /// Returns an empty text if no token is configured.
  std::string token() const { return server_ == nullptr ? "" : server_->token(); }
  /// Returns null without TLS.
  net::TlsContextPtr tls() const { return server_ == nullptr ? nullptr : server_->tls(); }
  /// Makes /healthz return 503.
  void set_draining();
  /// Destroys replaced servers. prepare() cannot, because their handler may be its caller.
  void sweep() { retired_.clear(); }
  /// Returns how many connections were above the limit, on this port and the ports before it.
  std::uint64_t rejected() const noexcept {
    return rejected_earlier_ + (server_ == nullptr ? 0 : server_->rejected());
  }

 private:
  base::Result<void> open(const config::Endpoint& endpoint, const Secrets& secrets,
                          bool reuse_port);
  void add_routes();
  void retire();

  const ControlContext& control_;
  Handlers handlers_;
  std::optional<config::Endpoint> endpoint_;  // Set exactly when server_ is.
  std::unique_ptr<admin::AdminServer> server_;
  std::vector<std::unique_ptr<admin::AdminServer>> retired_;
  std::uint64_t rejected_earlier_ = 0;
};

}  // namespace kvferry::runtime
