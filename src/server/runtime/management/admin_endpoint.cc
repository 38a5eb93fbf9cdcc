#include "server/runtime/management/admin_endpoint.h"

#include <variant>

#include "config/syntax/secret.h"
#include "core/net/listen_address.h"
#include "core/net/tls_context.h"
#include "server/dashboard/static_files.h"

namespace kvferry::runtime {

base::Result<AdminEndpoint::Secrets> AdminEndpoint::prepare(const config::ProcessOptions& process,
                                                            bool reuse_port) {
  const std::optional<config::AdminOptions>& options = process.admin;
  if (!options) {
    retire();
    return Secrets();
  }
  auto token = config::read_secret(options->token, process.secret_files);
  if (!token) {
    return base::Error(token.error().code(), "admin: token: " + token.error().text());
  }
  Secrets secrets{.token = std::move(token).value()};
  if (options->tls) {
    auto opened = net::TlsContext::open(*options->tls, "admin", control_.tls.get());
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      return base::Error(base::ErrorCode::InvalidInput, "admin: tls: " + problem->text);
    }
    secrets.tls = std::get<net::TlsContextPtr>(std::move(opened));
  }
  if (options->endpoint != endpoint_) {
    if (auto opened = open(options->endpoint, secrets, reuse_port); !opened) {
      return std::move(opened).error();
    }
  }
  return secrets;
}

void AdminEndpoint::commit(Secrets secrets) {
  if (server_ != nullptr) {
    server_->set_token(std::move(secrets.token));
    server_->set_tls(std::move(secrets.tls));
  }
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

base::Result<void> AdminEndpoint::open(const config::Endpoint& endpoint, const Secrets& secrets,
                                       bool reuse_port) {
  auto address = endpoint.is_unix() ? net::Address::from_path(endpoint.path)
                                    : net::resolve_listen_address(endpoint.host, endpoint.port);
  if (!address) {
    return std::move(address).error();
  }
  auto opened = admin::AdminServer::open(
      *control_.loop, admin::AdminOptions{.listen = *address,
                                          .host_name = endpoint.host,
                                          .token = secrets.token,
                                          .tls = secrets.tls,
                                          .log = control_.log.get(),
                                          .serve_static_file = &dashboard::serve_static_file,
                                          .reuse_port = reuse_port});
  if (!opened) {
    return std::move(opened).error();
  }
  retire();
  server_ = std::move(opened).value();
  endpoint_ = endpoint;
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
        response.body = error.empty() ? "reloaded\n" + handlers_.reload_warnings() : error + "\n";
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
    endpoint_.reset();
  }
}

}  // namespace kvferry::runtime
