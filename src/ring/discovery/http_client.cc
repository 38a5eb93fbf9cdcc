#include "ring/discovery/http_client.h"

#include <fmt/format.h>
#include <utility>

#include "ring/gossip/node_config.h"

namespace kvferry::ring {
namespace {

constexpr int kStatusOk = 200;

std::string authority_of(const SeedEndpoint& endpoint) {
  return NodeAddress{.host = endpoint.host, .port = endpoint.port}.to_string();
}

}  // namespace

std::string compose_request(const SeedEndpoint& endpoint, std::string_view path,
                            std::string_view fields, std::string_view body) {
  return fmt::format(
      "{} {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\nContent-Length: {}\r\n{}\r\n{}",
      body.empty() ? "GET" : "POST", path, authority_of(endpoint), body.size(), fields, body);
}

HttpClient::HttpClient(const Transport& transport, std::size_t bytes_max)
    : transport_(transport),
      bytes_max_(bytes_max),
      begin_(net::Task::Callback::to<&HttpClient::look_up>(this)),
      deadline_(net::Timer::Callback::to<&HttpClient::on_timeout>(this)) {}

void HttpClient::send(const SeedEndpoint& endpoint, std::string request, Done done) {
  subscribe(endpoint, std::move(request), nullptr, std::move(done));
}

void HttpClient::subscribe(const SeedEndpoint& endpoint, std::string request, Line line,
                           Done done) {
  cancel();
  exchange_ = std::make_shared<Exchange>(Exchange{.endpoint = endpoint,
                                                  .request = std::move(request),
                                                  .line = std::move(line),
                                                  .done = std::move(done)});
  transport_.loop.defer(begin_);
}

void HttpClient::cancel() {
  exchange_.reset();
  begin_.cancel();
  deadline_.cancel();
}

void HttpClient::look_up() {
  transport_.loop.timers().arm(deadline_, transport_.loop.now() + transport_.timeout);
  // The endpoint is copied, because resolve() may end the request and destroy exchange_.
  const SeedEndpoint endpoint = exchange_->endpoint;
  transport_.resolver->resolve(endpoint.host, endpoint.port,
                               [this, asker = std::weak_ptr<Exchange>(exchange_)](
                                   const base::Result<net::Resolution>& found) {
                                 if (!asker.expired()) {
                                   connect(found);
                                 }
                               });
}

void HttpClient::connect(const base::Result<net::Resolution>& found) {
  if (!found) {
    fail(found.error());
    return;
  }
  const net::Address& address =
      found->addresses[transport_.address_choice % found->addresses.size()];
  auto stream = transport_.loop.connect(address, {.keepalive = true}, *this);
  if (!stream) {
    fail(stream.error());
    return;
  }
  Exchange& exchange = *exchange_;
  exchange.stream = std::move(stream).value();
  if (exchange.endpoint.has_tls &&
      !exchange.stream->start_tls(transport_.tls, exchange.endpoint.host)) {
    fail({base::ErrorCode::System, "cannot start TLS"});
  }
}

void HttpClient::on_connected() {
  if (transport_.check_server) {
    if (const auto checked = transport_.check_server(exchange_->stream->fd()); !checked) {
      fail(checked.error());
      return;
    }
  }
  exchange_->stream->write(exchange_->request);
}

void HttpClient::on_data(std::string_view bytes) {
  Exchange& exchange = *exchange_;
  const std::size_t known_bytes = exchange.body.size();
  base::Result<void> taken = exchange.parser.parse(bytes, exchange.body);
  if (taken && exchange.line && exchange.parser.status() == kStatusOk) {
    taken = take_lines(known_bytes);
  }
  if (!taken) {
    fail(taken.error());
  } else if (exchange.body.size() > bytes_max_) {
    fail({base::ErrorCode::Exhausted,
          fmt::format("the response has more than {} bytes", bytes_max_)});
  } else if (exchange.parser.is_done()) {
    on_end();
  }
}

base::Result<void> HttpClient::take_lines(std::size_t searched_bytes) {
  const std::string_view body = exchange_->body;
  std::size_t begin = 0;
  for (std::size_t end = body.find('\n', searched_bytes); end != std::string_view::npos;
       end = body.find('\n', begin)) {
    deadline_.cancel();
    if (auto taken = exchange_->line(body.substr(begin, end - begin)); !taken) {
      return taken;
    }
    begin = end + 1;
  }
  exchange_->body.erase(0, begin);
  return {};
}

void HttpClient::on_end() {
  // An error shows this much of the response body. Operators' commands use this client too, and a
  // node's refusal ends with advice that must not be cut off.
  constexpr std::size_t kShownBytesMax = 1024;
  const http::ResponseParser& parser = exchange_->parser;
  if (!parser.may_end()) {
    fail({base::ErrorCode::InvalidInput, "the connection closed before the response was complete"});
  } else if (parser.status() != kStatusOk) {
    fail({base::ErrorCode::Refused, fmt::format("status {}: {}", parser.status(),
                                                exchange_->body.substr(0, kShownBytesMax))});
  } else {
    finish(std::move(exchange_->body));
  }
}

void HttpClient::on_closed(int error) {
  fail(base::Error::from_errno("the connection failed", error));
}

void HttpClient::on_timeout() {
  fail({base::ErrorCode::TimedOut,
        fmt::format("no response within {} ms", transport_.timeout.count())});
}

void HttpClient::fail(const base::Error& error) {
  finish(base::Error(error.code(),
                     fmt::format("{}: {}", authority_of(exchange_->endpoint), error.text())));
}

void HttpClient::finish(base::Result<std::string> outcome) {
  const Done done = std::move(exchange_->done);
  retry_after_ = exchange_->parser.retry_after();
  cancel();
  done(std::move(outcome));
}

}  // namespace kvferry::ring
