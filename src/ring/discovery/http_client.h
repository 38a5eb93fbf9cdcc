// HttpClient: one HTTP request at a time, each on a connection of its own, without blocking.
//
// Lifetime:  callbacks never run inside send() or subscribe(), nor after cancel() or destruction.
//            `Done` may start the next request; `Line` must leave the client alone.
// Errors:    name the endpoint. Any status but 200 is one.
// Threads:   that of the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/loop.h"
#include "net/resolver.h"
#include "protocol/http/response_parser.h"
#include "ring/membership/seed_options.h"

namespace kvferry::ring {

/// What clients share; it outlives them.
struct Transport {
  net::Loop& loop;
  std::unique_ptr<net::Resolver> resolver;
  net::TlsContextPtr tls;  // Null: no endpoint has TLS.
  base::Millis timeout;
  std::uint64_t address_choice = 0;  // Among those of a name; changed after a failure.
};

/// The bytes of a request. `fields` are header lines, each with its line end. With a `body` it is a
/// POST, else a GET.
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

  /// Takes the place of a request that is on its way.
  void send(const SeedEndpoint& endpoint, std::string request, Done done);
  /// The same for a body without end, which is handed over by lines. Only the first one has a time
  /// limit. An error of `line` ends the request.
  void subscribe(const SeedEndpoint& endpoint, std::string request, Line line, Done done);
  void cancel();
  bool is_busy() const noexcept { return exchange_ != nullptr; }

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
  std::shared_ptr<Exchange> exchange_;  // Lookups cannot be cancelled, so they hold it weakly.
  net::Task begin_;
  net::Timer deadline_;
};

}  // namespace kvferry::ring
