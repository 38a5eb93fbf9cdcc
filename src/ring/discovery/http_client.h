// HttpClient sends one non-blocking HTTP request at a time, each on a new connection.
//
// Lifetime: Callbacks never run inside send() or subscribe(), or after cancel() or destruction. A
// `Done` callback may start the next request, but a `Line` callback must not call the client.
// Errors: An error names the endpoint. Any HTTP status other than 200 is an error.
// Threads: Only the event loop's thread uses a client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/protocol/http/response_parser.h"
#include "ring/gossip/seed_options.h"

namespace kvferry::ring {

/// The resources that HTTP clients share. A Transport must outlive its clients.
struct Transport {
  net::Loop& loop;
  std::unique_ptr<net::Resolver> resolver;
  net::TlsContextPtr tls;  // Null if no endpoint uses TLS.
  base::Millis timeout;
  /// A number that selects one of a host's IP addresses. The owner changes it after a failure, so
  /// that a retry may use another address.
  std::uint64_t address_choice = 0;
  /// If set, this receives each connected socket before the request is sent, and may refuse it.
  std::function<base::Result<void>(int fd)> check_server{};
};

/// Composes a POST if there is a `body`, and otherwise a GET. `fields` are header lines, each
/// ending in CRLF.
std::string compose_request(const SeedEndpoint& endpoint, std::string_view path,
                            std::string_view fields = {}, std::string_view body = {});

class HttpClient final : private net::StreamHandler {
 public:
  using Done = std::function<void(base::Result<std::string> body)>;
  using Line = std::function<base::Result<void>(std::string_view line)>;

  /// `bytes_max` limits the size of a response body or, with subscribe(), of one line.
  HttpClient(const Transport& transport, std::size_t bytes_max);
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  ~HttpClient() = default;

  /// Cancels the request in flight, if there is one, and sends `request`, which is the whole HTTP
  /// text, as from compose_request(). `done` runs once, unless the request is cancelled.
  void send(const SeedEndpoint& endpoint, std::string request, Done done);
  /// Sends `request`, and passes the streamed response body to `line`, one line at a time. The
  /// timeout applies only to the first line. An error from `line` ends the request. `done` runs
  /// when the request ends, unless it is cancelled.
  void subscribe(const SeedEndpoint& endpoint, std::string request, Line line, Done done);
  void cancel();
  bool is_busy() const noexcept { return exchange_ != nullptr; }
  /// Returns the Retry-After header of the response to the last finished request, or "".
  const std::string& retry_after() const noexcept { return retry_after_; }

 private:
  struct Exchange {
    SeedEndpoint endpoint{};
    std::string request{};
    Line line{};
    Done done{};
    net::StreamPtr stream{};
    http::ResponseParser parser{};
    std::string body{};
  };

  void look_up();
  void connect(const base::Result<net::Resolution>& found);
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_timeout();
  base::Result<void> take_lines(std::size_t searched_bytes);
  void fail(const base::Error& error);
  void finish(base::Result<std::string> outcome);

  const Transport& transport_;
  std::size_t bytes_max_;
  /// The request in flight, or null. A DNS lookup cannot be cancelled, so its callback holds a weak
  /// pointer to detect that the request has ended.
  std::shared_ptr<Exchange> exchange_;
  std::string retry_after_;
  net::Task begin_;
  net::Timer deadline_;
};

}  // namespace kvferry::ring
