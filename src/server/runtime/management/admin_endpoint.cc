#include "server/runtime/management/admin_endpoint.h"

#include "config/syntax/secret.h"
#include "core/net/listen_address.h"
#include "server/dashboard/static_files.h"

namespace kvferry::runtime {

base::Result<void> AdminEndpoint::configure(const std::optional<config::AdminOptions>& options,
                                            bool reuse_port) {
  if (!options) {
    retire();
    return {};
  }
  return options == options_ ? base::Result<void>() : open(*options, reuse_port);
}

void AdminEndpoint::stop_listening() {
  if (server_ != nullptr) {
    server_->stop_listening();
  }
}

void AdminEndpoint::set_draining() {
  if (server_ != nullptr) {
    server_->set_draining(true);
  }
}

base::Result<void> AdminEndpoint::open(const config::AdminOptions& options, bool reuse_port) {
  const config::Endpoint& endpoint = options.endpoint;
  auto address = endpoint.is_unix() ? net::Address::from_path(endpoint.path)
                                    : net::resolve_listen_address(endpoint.host, endpoint.port);
  if (!address) {
    return std::move(address).error();
  }
  auto token = config::read_secret(options.token);
  if (!token) {
    return std::move(token).error();
  }
  // The old listener must release an unchanged address before the new one can bind it.
  if (options_ && options_->endpoint == endpoint) {
    retire();
  }
  auto opened = admin::AdminServer::open(
      *control_.loop, admin::AdminOptions{.listen = *address,
                                          .token = *token,
                                          .log = control_.log.get(),
                                          .serve_static_file = &dashboard::serve_static_file,
                                          .reuse_port = reuse_port});
  if (!opened) {
    return std::move(opened).error();
  }
  retire();
  server_ = std::move(opened).value();
  options_ = options;
  add_routes();
  control_.log->write(base::LogLevel::Notice, "admin", "listening",
                      {{"address", server_->address().to_string()}});
  return {};
}

void AdminEndpoint::add_routes() {
  admin::add_state_routes(*server_, handlers_.collect_metrics);
  server_->add_route(
      "POST", "/reload",
      [this](const http::Request&) {
        const std::string error = handlers_.reload();
        http::Response response;
        response.status = error.empty() ? 200 : 409;
        response.body = error.empty() ? "reloaded\n" : error + "\n";
        return response;
      },
      "read the configuration again");
  server_->add_route(
      "GET", std::string(admin::kReadinessPath),
      [this](const http::Request&) {
        const std::string_view reason = handlers_.why_unready();
        return reason.empty() ? http::Response{.body = "ready\n"}
                              : http::Response{.status = 503, .body = std::string(reason) + "\n"};
      },
      "200 while ready for new clients, otherwise 503 and the reason");
  if (handlers_.add_routes) {
    handlers_.add_routes(*server_);
  }
}

void AdminEndpoint::retire() {
  if (server_ != nullptr) {
    server_->stop_listening();
    rejected_earlier_ += server_->rejected();
    retired_.push_back(std::move(server_));
    options_.reset();
  }
}

}  // namespace kvferry::runtime
