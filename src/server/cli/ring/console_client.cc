#include "server/cli/ring/console_client.h"

#include <cstddef>
#include <fmt/format.h>
#include <string_view>
#include <utility>
#include <variant>

#include "core/net/tls_context.h"
#include "ring/node/console_guard.h"
#include "ring/node/convergence_console.h"
#include "ring/node/convergence_json.h"

namespace kvferry::cli {
namespace {

constexpr base::Millis kConsoleTimeout{5'000};
constexpr std::size_t kReportBytesMax = std::size_t{16} << 20;

/// Directs the HTTP client, which knows only host names, to a Unix socket.
class UnixSocketResolver final : public net::Resolver {
 public:
  explicit UnixSocketResolver(net::Address address) : address_(std::move(address)) {}

  void resolve(const std::string& /*host*/, std::uint16_t /*port*/, Callback callback) override {
    callback(net::Resolution{.addresses = {address_}});
  }
  void resolve_txt(const std::string& name, TxtCallback callback) override {
    callback(base::Error(base::ErrorCode::NotFound, name + " has no TXT records"));
  }
  void resolve_srv(const std::string& name, SrvCallback callback) override {
    callback(base::Error(base::ErrorCode::NotFound, name + " has no SRV records"));
  }

 private:
  net::Address address_;
};

base::Result<std::unique_ptr<net::Resolver>> open_resolver_for(const config::Endpoint& address,
                                                               net::Loop& loop) {
  if (!address.is_unix()) {
    return net::Resolver::open(loop, {});
  }
  auto path = net::Address::from_path(address.path);
  if (!path) {
    return std::move(path).error();
  }
  return std::unique_ptr<net::Resolver>(std::make_unique<UnixSocketResolver>(*path));
}

/// Returns the first line of `text`, without `prefix` if it starts with that.
std::string_view first_line_after(std::string_view text, std::string_view prefix) {
  text.remove_prefix(text.starts_with(prefix) ? prefix.size() : 0);
  return text.substr(0, text.find_first_of("\r\n"));
}

bool demands_token(const base::Result<std::string>& response) {
  return !response && response.error().text().starts_with("status 401");
}

}  // namespace

base::Result<ConsoleCredentials> ConsoleFlags::read() const {
  ConsoleCredentials credentials;
  if (!token_files.empty()) {
    auto token = AdminToken::read(token_files.back());
    if (!token) {
      return base::Error(token.error().code(), "--token-file: " + token.error().text());
    }
    credentials.token = std::move(token).value();
  }
  if (!ca_file.empty()) {
    auto opened = net::TlsContext::open(
        {.role = net::TlsRole::Client, .ca = ca_file, .verify = net::TlsVerify::Full}, "console",
        nullptr);
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      return base::Error(base::ErrorCode::InvalidInput, "--cacert: " + problem->text);
    }
    credentials.tls = std::get<net::TlsContextPtr>(std::move(opened));
  }
  return credentials;
}

ConsoleClient::ConsoleClient(config::Endpoint address) : address_(std::move(address)) {}

base::Result<std::unique_ptr<ConsoleClient>> ConsoleClient::open(const config::Endpoint& address,
                                                                 ConsoleCredentials credentials) {
  std::unique_ptr<ConsoleClient> client(new ConsoleClient(address));
  client->token_ = std::move(credentials.token);
  auto loop = net::Loop::open({.io = net::Io::Epoll}, client->budget_);
  if (!loop) {
    return std::move(loop).error();
  }
  client->loop_ = std::move(loop).value();
  auto resolver = open_resolver_for(address, *client->loop_);
  if (!resolver) {
    return std::move(resolver).error();
  }
  client->transport_ =
      std::make_unique<ring::Transport>(ring::Transport{.loop = *client->loop_,
                                                        .resolver = std::move(resolver).value(),
                                                        .tls = std::move(credentials.tls),
                                                        .timeout = kConsoleTimeout});
  return client;
}

base::Result<std::string> ConsoleClient::get_without_token(const std::string& path) {
  return exchange(path, {}, nullptr, kReportBytesMax, kConsoleTimeout);
}

base::Result<std::string> ConsoleClient::request(const std::string& path, std::string_view body,
                                                 std::size_t bytes_max, base::Millis timeout) {
  auto response =
      exchange(path, body, is_token_demanded_ && token_ ? &*token_ : nullptr, bytes_max, timeout);
  if (!demands_token(response)) {
    return response;
  }
  is_token_demanded_ = true;
  if (!token_ || !token_->is_named()) {
    const auto list = get_without_token(ring::kTokenFilesPath);
    token_ = AdminToken::find(list ? *list : std::string());
  }
  if (!token_) {
    return base::Error(base::ErrorCode::Refused,
                       "the node needs its admin token; run this command on its host as root or "
                       "as its user, or pass the token with --token-file");
  }
  response = exchange(path, body, &*token_, bytes_max, timeout);
  if (demands_token(response)) {
    return base::Error(
        base::ErrorCode::Refused,
        "the token is not this node's admin token; reload the node if its file is new");
  }
  return response;
}

base::Result<std::string> ConsoleClient::exchange(const std::string& path, std::string_view body,
                                                  const AdminToken* token, std::size_t bytes_max,
                                                  base::Millis timeout) {
  transport_->timeout = timeout;
  // Each connection is checked, because the port may change hands between two requests.
  transport_->check_server = [token](int fd) {
    return token == nullptr ? base::Result<void>() : token->check_receiver(fd);
  };
  const std::string fields = token == nullptr ? "" : token->field();
  const config::Endpoint host =
      address_.is_unix() ? config::Endpoint{.host = "localhost", .port = 80, .path = {}, .mode = {}}
                         : address_;
  const ring::SeedEndpoint endpoint{
      .host = host.host, .port = host.port, .has_tls = transport_->tls != nullptr};
  base::Result<std::string> outcome = std::string();
  ring::HttpClient client(*transport_, bytes_max);
  client.send(endpoint, ring::compose_request(endpoint, path, fields, body),
              [&outcome](base::Result<std::string> response) { outcome = std::move(response); });
  while (client.is_busy()) {
    loop_->run_turn(true);
  }
  if (outcome) {
    return outcome;
  }
  return base::Error(outcome.error().code(), std::string(first_line_after(
                                                 outcome.error().text(), host.to_string() + ": ")));
}

base::Result<ConsoleClient::Status> ConsoleClient::status() {
  const auto failure = [this](const base::Error& cause, std::string_view advice) {
    return base::Error(cause.code(), fmt::format("cannot get the status from {}: {}; {}",
                                                 address_.to_string(), cause.text(), advice));
  };
  constexpr std::string_view kCheckVersion =
      "check that this is the stats_listen of a ring node, and that the node runs this version "
      "of kvferry";
  auto body = request(ring::kConvergencePath, {}, kReportBytesMax, kConsoleTimeout);
  is_known_console_ = is_known_console_ || body.has_value();
  if (!is_known_console_ && body.error().code() == base::ErrorCode::Refused &&
      get_without_token("/healthz") && !get_without_token("/ping")) {
    return base::Error(base::ErrorCode::Refused,
                       fmt::format("{} is an admin port; give the node's console, which is its "
                                   "stats_listen, by default {}",
                                   address_.to_string(), kDefaultConsoleAddress));
  }
  if (!body && body.error().code() == base::ErrorCode::Refused &&
      (is_token_demanded_ || body.error().text().starts_with("status 403"))) {
    return base::Error(base::ErrorCode::Refused, address_.to_string() + ": " + body.error().text());
  }
  if (!is_known_console_ && transport_->tls != nullptr) {
    return failure(body.error(),
                   "check that the node runs with `tls` under `admin`, and that its certificate "
                   "has this name and the authority of --cacert");
  }
  const bool is_remote = !address_.is_unix() && !address_.host.starts_with("127.") &&
                         address_.host != "localhost" && address_.host != "::1";
  if (!is_known_console_ && is_remote && body.error().code() != base::ErrorCode::Refused) {
    return failure(
        body.error(),
        "a node's console normally listens only on loopback, so run this command on that "
        "host, without an address");
  }
  if (!body) {
    return failure(body.error(),
                   body.error().code() == base::ErrorCode::Refused
                       ? kCheckVersion
                       : "check that the node is running, and that this is its stats_listen");
  }
  auto report = ring::parse_report_json(*body);
  if (!report) {
    return failure(report.error(), kCheckVersion);
  }
  return Status{.json = std::move(body).value(), .report = std::move(report).value()};
}

base::Result<void> ConsoleClient::send(const convergence::OperatorCommand& command) {
  const auto body = request(ring::path_of(command), "{}", kReportBytesMax, kConsoleTimeout);
  if (body) {
    return {};
  }
  const base::Error& error = body.error();
  if (error.code() == base::ErrorCode::Refused) {
    return base::Error(error.code(), fmt::format("{} refused the command: {}", address_.to_string(),
                                                 first_line_after(error.text(), "status 409: ")));
  }
  return base::Error(error.code(),
                     fmt::format("{0} did not confirm the command: {1}; run 'kvferry ring status "
                                 "{0}' to see whether it took effect",
                                 address_.to_string(), error.text()));
}

}  // namespace kvferry::cli
