// HttpClient sends one non-blocking HTTP request at a time, each on a new connection.
//
// Lifetime: callbacks never run inside send() or subscribe(), or after cancel() or destruction.
// `Done` may start the next request, but `Line` must not call the client.
// Errors: an error names the endpoint. Any status other than 200 is an error.
// Threads: the loop's thread.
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

/// The resources that HTTP clients share. It must outlive them.
struct Transport {
  net::Loop& loop;
  std::unique_ptr<net::Resolver> resolver;
  net::TlsContextPtr tls;  // Null if no endpoint uses TLS.
  base::Millis timeout;
  std::uint64_t address_choice = 0;  // Selects one of a host's addresses; changes after a failure.
};

/// Composes a POST if there is a `body`, and otherwise a GET. `fields` are header lines, each
/// ending in CRLF.
std::string compose_request(const SeedEndpoint& endpoint, std::string_view path,
                            std::string_view fields = {}, std::string_view body = {});

class HttpClient final : private net::StreamHandler {
 public:
  using Done = std::function<void(base::Result<std::string> body)>;
  using Line = std::function<base::Result<void>(std::string_view line)>;

  /// `bytes_max` limits a body, or a line of a subscription.
  HttpClient(const Transport& transport, std::size_t bytes_max);
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  ~HttpClient() = default;

  /// Cancels the request in flight, if there is one, and sends `request`.
  /// `request` is the whole text, as from compose_request(). `done` runs once, unless it is
  /// cancelled.
  void send(const SeedEndpoint& endpoint, std::string request, Done done);
  /// Works like send(), but passes an endless body to `line`, one line at a time. The timeout
  /// applies only to the first line. An error from `line` ends the request.
  void subscribe(const SeedEndpoint& endpoint, std::string request, Line line, Done done);
  void cancel();
  bool is_busy() const noexcept { return exchange_ != nullptr; }
  /// Returns the field Retry-After of the last request that ended, or an empty text.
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
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_timeout();
  base::Result<void> take_lines(std::size_t searched_bytes);
  void fail(const base::Error& error);
  void finish(base::Result<std::string> outcome);

  const Transport& transport_;
  std::size_t bytes_max_;
  std::shared_ptr<Exchange> exchange_;  // DNS lookups cannot be cancelled, so they hold it weakly.
  std::string retry_after_;
  net::Task begin_;
  net::Timer deadline_;
};

}  // namespace kvferry::ring
