// AdminServer: the HTTP server for operators, which runs on the control thread's loop.
//
// "/" lists the routes, and "/healthz" reports to load balancers whether to send traffic. The owner
// registers all other routes. Those that add_route() registers for GET only read, and all others
// count as changes, which refuse web browsers and are logged. /healthz and kReadinessPath answer
// every caller, and so does a console's /ping. For the other routes, the port's role decides:
//
//                      Role::Admin                       Role::Console
//   with a token       all need it                       changes need it, and so do other hosts
//   without a token    changes only from this host       any caller may use them
//   with TLS           all need it                       other hosts need it
//
// A request that no token guards must not come from another site's page, or name a foreign host.
//
// Limits: The server closes a connection that sends no request for idle_timeout. Above
// connections_max it closes the one that has been idle longest, so that idle clients cannot keep a
// health check out. http/request.h limits sizes. A client that reads no responses gets
// back-pressure.
//
// Errors: A malformed request gets a 4xx or 5xx response, and its connection is closed.
//
// Threads: Only the loop's thread may use it. Handlers run there, so they must be quick.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/admin/metrics_model.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "core/protocol/http/request.h"
#include "core/protocol/http/response.h"

namespace kvferry::admin {

enum class Role : std::uint8_t { Admin, Console };

struct AdminOptions {
  net::Address listen;
  Role role = Role::Admin;
  std::string host_name = {};  // The name that `listen` was resolved from, if any.
  std::string token = {};      // Empty if no token is required.
  net::TlsContextPtr tls = {};
  std::size_t connections_max = 64;
  base::Millis idle_timeout{30000};
  base::Log* log = nullptr;  // Receives the changes, if set. It must outlive the server.
  /// If set, this sees each request first and may answer it. No token guards what it returns.
  std::optional<http::Response> (*serve_static_file)(const http::Request&) = nullptr;
  bool reuse_port = false;  // Another process may listen on the same TCP port.
};

/// The owner of a server may add this route. Probes send no token, so it needs none.
inline constexpr std::string_view kReadinessPath = "/readyz";

/// While a connection has this much unsent output, its further requests wait.
inline constexpr std::size_t kAdminOutputBytesMax = std::size_t{64} * 1024;

/// Returns true if `given` equals `token`. The time does not depend on where they differ.
bool is_same_token(std::string_view given, std::string_view token) noexcept;

class AdminServer final : private net::AcceptHandler {
 public:
  using Handler = std::function<http::Response(const http::Request&)>;

  /// Starts listening, or returns the error of Loop::listen(). `loop` must outlive the server.
  static base::Result<std::unique_ptr<AdminServer>> open(net::Loop& loop,
                                                         const AdminOptions& options);
  AdminServer(const AdminServer&) = delete;
  AdminServer& operator=(const AdminServer&) = delete;
  ~AdminServer();

  /// Serves `method` (upper case) on exactly `path`. A GET route also serves HEAD. `help` appears
  /// in the list at "/".
  void add_route(std::string method, std::string path, Handler handler, std::string help = {});

  /// Serves GET and POST on all paths with the prefix `path` if it ends in '/', and otherwise on
  /// `path` alone. This is for older tools, which send their commands by GET.
  void add_tree(std::string path, Handler handler, std::string help = {});

  /// Answers POST on all paths that begin with `path` if it ends in '/', and otherwise on `path`
  /// alone.
  void add_action(std::string path, Handler handler, std::string help = {});

  /// Answers POST on exactly `path`, for a route that reveals or replaces the stored data. A
  /// transfer takes many requests, so at most one in a second is logged.
  void add_data_route(std::string path, Handler handler, std::string help = {});
  /// Without a token, the routes of add_data_route() serve only clients on loopback, and only if
  /// the data has no passwords either.
  void set_data_has_passwords(bool has_passwords) noexcept { data_has_passwords_ = has_passwords; }
  const net::TlsContextPtr& tls() const noexcept { return options_.tls; }
  const std::string& token() const noexcept { return options_.token; }
  /// The new token also applies to the connections that are open.
  void set_token(std::string token) { options_.token = std::move(token); }
  /// Open TLS connections keep their certificate. Null switches TLS off.
  void set_tls(net::TlsContextPtr tls) { options_.tls = std::move(tls); }

  /// Makes /healthz return 503 while `is_draining` is true.
  void set_draining(bool is_draining) noexcept { is_draining_ = is_draining; }

  /// Closes the listener and keeps established connections. A handler must not destroy its own
  /// server: it calls this, and destroys the server in a later event-loop iteration.
  void stop_listening() noexcept { listener_.reset(); }

  /// Returns the bound address. Do not call this after stop_listening().
  const net::Address& address() const noexcept { return listener_->address(); }
  std::size_t connections() const noexcept { return connections_.size(); }
  /// Returns how many connections were closed or refused because connections_max were open.
  std::uint64_t rejected() const noexcept { return rejected_; }

 private:
  class Connection;
  enum class RouteKind : std::uint8_t { Exact, Tree, Action, Data };
  struct Caller {
    net::Address address;
    bool is_on_this_host = false;
    bool uses_tls = false;
  };
  struct Route {
    std::string method;
    std::string path;
    Handler handler;
    std::string help;
    RouteKind kind = RouteKind::Exact;
    mutable base::LogThrottle throttle{};
  };

  AdminServer(net::Loop& loop, AdminOptions options);
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;
  void forget(Connection& connection);
  /// Moves `connection` to the end of connections_.
  void note_activity(const Connection& connection);

  http::Response answer(const http::Request& request, const Caller& caller) const;
  http::Response run(const Route& route, const http::Request& request, const Caller& caller) const;
  std::string list_routes() const;
  std::optional<http::Response> origin_refusal(const http::Request& request) const;
  bool is_probe(const http::Request& request) const noexcept;
  std::optional<http::Response> change_refusal(const Route& route, const http::Request& request,
                                               const Caller& caller) const;

  net::Loop& loop_;
  AdminOptions options_;
  std::vector<Route> routes_;
  std::vector<std::string> own_names_;
  bool data_has_passwords_ = true;
  std::list<Connection> connections_;  // The one that has been idle longest is first.
  std::uint64_t rejected_ = 0;
  bool is_draining_ = false;
  std::unique_ptr<net::Listener> listener_;
};

/// Registers /metrics and /stats.json, which call `collect` for each request.
void add_state_routes(AdminServer& server, std::function<MetricsModel()> collect);

}  // namespace kvferry::admin
