#include "core/admin/admin_server.h"

#include <algorithm>
#include <array>
#include <climits>
#include <unistd.h>
#include <utility>

#include "core/admin/connection.h"
#include "core/admin/metrics_writer.h"
#include "core/admin/request_origin.h"
#include "core/base/check.h"
#include "core/net/locality.h"

namespace kvferry::admin {

namespace {

constexpr std::string_view kBrowserText =
    "this command changes the server, so web browsers may not send it; use a client such as curl, "
    "without Origin, Referer, Accept-Language, Sec-Fetch-Site or a browser's User-Agent\n";

constexpr std::string_view kForeignHostText =
    "this server does not answer to the name in the Host header, which another site may control; "
    "use its IP address or localhost, or send its admin token\n";

// A redirect would let a client go on sending its token in clear text without anyone noticing.
constexpr std::string_view kTlsText =
    "this path is served only with TLS; use https://, or --cacert with `kvferry ring`\n";

constexpr std::string_view kBearer = "Bearer ";
constexpr std::string_view kHealthPath = "/healthz";

/// HEAD is answered by the route of GET.
std::string_view route_method(const http::Request& request) noexcept {
  return request.method == "HEAD" ? std::string_view("GET") : request.method;
}

bool has_bearer(const http::Request& request, std::string_view token) noexcept {
  const std::string_view given = request.field("authorization").value_or("");
  return given.starts_with(kBearer) && is_same_token(given.substr(kBearer.size()), token);
}

http::Response token_demand() {
  return {.status = 401,
          .body = "this needs the admin token: Authorization: Bearer TOKEN\n",
          .fields = {{"WWW-Authenticate", "Bearer"}}};
}

http::Response forbidden(std::string_view text) {
  return {.status = 403, .body = std::string(text)};
}

http::Response token_advice(std::string_view reason) {
  return forbidden(std::string(reason) +
                   " needs a token; set `token` under `admin` in the server's file\n");
}

std::string name_of_this_host() {
  std::array<char, HOST_NAME_MAX + 1> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

bool covers_path(std::string_view own, bool may_be_prefix, std::string_view path) {
  return may_be_prefix && own.ends_with('/') ? path.starts_with(own) : path == own;
}

void append_allowed_method(const std::string& method, std::string& allowed) {
  allowed += (allowed.empty() ? "" : ", ") + method;
  allowed += method == "GET" ? ", HEAD" : "";
}

}  // namespace

bool is_same_token(std::string_view given, std::string_view token) noexcept {
  unsigned difference = given.size() == token.size() ? 0 : 1;
  for (std::size_t i = 0; i < given.size(); ++i) {
    const char expected = token.empty() ? '\0' : token[i % token.size()];
    difference |= static_cast<unsigned char>(given[i] ^ expected);
  }
  return difference == 0;
}

AdminServer::AdminServer(net::Loop& loop, AdminOptions options)
    : loop_(loop),
      options_(std::move(options)),
      own_names_{options_.host_name, name_of_this_host()} {}

AdminServer::~AdminServer() = default;

base::Result<std::unique_ptr<AdminServer>> AdminServer::open(net::Loop& loop,
                                                             const AdminOptions& options) {
  std::unique_ptr<AdminServer> server(new AdminServer(loop, options));
  const net::ListenOptions listen{.reuse_port = options.reuse_port};
  auto listener = loop.listen(options.listen, listen, *server);
  if (!listener) {
    return std::move(listener).error();
  }
  server->listener_ = std::move(listener).value();
  server->add_route(
      "GET", "/",
      [raw = server.get()](const http::Request&) {
        return http::Response{.body = "kvferry admin\n\n" + raw->list_routes()};
      },
      "this list");
  server->add_route(
      "GET", std::string(kHealthPath),
      [raw = server.get()](const http::Request&) {
        return raw->is_draining_ ? http::Response{.status = 503, .body = "draining\n"}
                                 : http::Response{.body = "ok\n"};
      },
      "200 while serving, 503 while draining");
  return server;
}

void AdminServer::add_route(std::string method, std::string path, Handler handler,
                            std::string help) {
  KVF_CHECK(path.starts_with('/') && handler != nullptr);
  routes_.push_back({.method = std::move(method),
                     .path = std::move(path),
                     .handler = std::move(handler),
                     .help = std::move(help)});
}

void AdminServer::add_tree(std::string path, Handler handler, std::string help) {
  KVF_CHECK(path.starts_with('/') && handler != nullptr);
  routes_.push_back({.method = "GET",
                     .path = std::move(path),
                     .handler = std::move(handler),
                     .help = std::move(help),
                     .kind = RouteKind::Tree});
}

void AdminServer::add_action(std::string path, Handler handler, std::string help) {
  KVF_CHECK(path.starts_with('/') && handler != nullptr);
  routes_.push_back({.method = "POST",
                     .path = std::move(path),
                     .handler = std::move(handler),
                     .help = std::move(help),
                     .kind = RouteKind::Action});
}

void AdminServer::add_data_route(std::string path, Handler handler, std::string help) {
  add_action(std::move(path), std::move(handler), std::move(help));
  routes_.back().kind = RouteKind::Data;
}

void AdminServer::on_accepted(net::StreamPtr stream, const net::Address& peer) {
  if (connections_.size() >= options_.connections_max) {
    ++rejected_;
    // Close the least recently active connection. One whose command is running stays, because its
    // client must learn the outcome.
    const auto idlest = std::ranges::find_if_not(connections_, &Connection::awaits_handler);
    if (idlest == connections_.end()) {
      return;
    }
    connections_.erase(idlest);
  }
  connections_.emplace_back(*this, std::move(stream), peer);
}

void AdminServer::forget(Connection& connection) {
  const auto found = std::ranges::find_if(
      connections_, [&](const Connection& one) { return &one == &connection; });
  KVF_CHECK(found != connections_.end());
  connections_.erase(found);
}

void AdminServer::note_activity(const Connection& connection) {
  const auto found = std::ranges::find_if(
      connections_, [&](const Connection& one) { return &one == &connection; });
  // A connection that is being constructed is not listed yet, and will be last.
  if (found != connections_.end()) {
    connections_.splice(connections_.end(), connections_, found);
  }
}

bool AdminServer::is_probe(const http::Request& request) const noexcept {
  return request.path == kHealthPath || request.path == kReadinessPath ||
         (options_.role == Role::Console && request.path == "/ping");
}

std::optional<http::Response> AdminServer::origin_refusal(const http::Request& request) const {
  if (!options_.token.empty() &&
      (options_.role == Role::Admin || has_bearer(request, options_.token))) {
    return std::nullopt;
  }
  if (is_from_other_site(request)) {
    return forbidden("the pages of other sites may not use this server\n");
  }
  // Prometheus and other tools reach a public port by names that this server cannot know.
  const bool needs_own_name = net::is_loopback(options_.listen) || is_from_browser(request);
  if (needs_own_name && has_foreign_host(request, own_names_)) {
    return forbidden(kForeignHostText);
  }
  return std::nullopt;
}

std::optional<http::Response> AdminServer::change_refusal(const Route& route,
                                                          const http::Request& request,
                                                          const Caller& caller) const {
  if (is_from_browser(request)) {
    return forbidden(kBrowserText);
  }
  if (!options_.token.empty()) {
    return has_bearer(request, options_.token) ? std::nullopt : std::optional(token_demand());
  }
  if (route.kind == RouteKind::Data && data_has_passwords_) {
    return token_advice("this server's clients need passwords, so access to all data");
  }
  if (route.kind == RouteKind::Data && !caller.address.is_unix() &&
      !net::is_loopback(caller.address)) {
    return token_advice("the request comes from another host, so access to all data");
  }
  if (options_.role == Role::Admin && !caller.is_on_this_host) {
    return token_advice("the request comes from another host, so this command");
  }
  return std::nullopt;
}

std::string AdminServer::list_routes() const {
  std::string text;
  for (const Route& route : routes_) {
    text += route.method + " " + route.path;
    if (!route.help.empty()) {
      text += "  " + route.help;
    }
    text += '\n';
  }
  return text;
}

http::Response AdminServer::run(const Route& route, const http::Request& request,
                                const Caller& caller) const {
  if (route.kind == RouteKind::Exact && route.method == "GET") {
    return route.handler(request);
  }
  if (std::optional<http::Response> refusal = change_refusal(route, request, caller)) {
    return std::move(*refusal);
  }
  if (options_.log != nullptr &&
      (route.kind != RouteKind::Data || route.throttle.allows(loop_.now()))) {
    base::log_admin_command(*options_.log, "http",
                            caller.address.is_unix() ? "unix:0" : caller.address.to_string(),
                            std::string(request.method) + " " + std::string(request.path));
  }
  return route.handler(request);
}

http::Response AdminServer::answer(const http::Request& request, const Caller& caller) const {
  const bool is_guarded =
      (options_.role == Role::Admin || !caller.is_on_this_host) && !is_probe(request);
  if (is_guarded && options_.tls != nullptr && !caller.uses_tls) {
    return forbidden(kTlsText);
  }
  if (auto refusal = is_probe(request) ? std::nullopt : origin_refusal(request)) {
    return std::move(*refusal);
  }
  if (options_.serve_static_file != nullptr) {
    if (std::optional<http::Response> file = options_.serve_static_file(request)) {
      return std::move(*file);
    }
  }
  if (is_guarded && !options_.token.empty() && !has_bearer(request, options_.token)) {
    return token_demand();
  }
  std::string allowed;
  for (const Route& route : routes_) {
    if (!covers_path(route.path, route.kind != RouteKind::Exact, request.path)) {
      continue;
    }
    if (route.kind == RouteKind::Tree && (request.method == "GET" || request.method == "POST")) {
      return run(route, request, caller);
    }
    if (route.kind == RouteKind::Tree && route.path != request.path) {
      continue;
    }
    if (route.method == route_method(request)) {
      return run(route, request, caller);
    }
    append_allowed_method(route.method, allowed);
  }
  if (!allowed.empty()) {
    return {.status = 405,
            .body = "this path allows only " + allowed + "\n",
            .fields = {{"Allow", allowed}}};
  }
  return {.status = 404, .body = "no such path; the routes are\n\n" + list_routes()};
}

void add_state_routes(AdminServer& server, std::function<MetricsModel()> collect) {
  server.add_route(
      "GET", "/metrics",
      [collect](const http::Request&) {
        return http::Response{.content_type = std::string(kMetricsContentType),
                              .body = compose_metrics(collect())};
      },
      "metrics for Prometheus");
  server.add_route(
      "GET", "/stats.json",
      [collect = std::move(collect)](const http::Request&) {
        return http::Response{.content_type = "application/json",
                              .body = compose_state_json(collect())};
      },
      "the same state as JSON");
}

}  // namespace kvferry::admin
