// ConsoleClient: blocking requests to the console of a running ring node (its stats_listen).
//
// Errors:  each names the address and what to do.
// Threads: one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "config/model.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "ring/discovery/http_client.h"
#include "ring/model/report.h"

namespace kvferry::cli {

inline constexpr std::string_view kDefaultConsoleAddress = "127.0.0.1:22222";

class ConsoleClient {
 public:
  struct Status {
    std::string json{};                           // The body as the node sent it.
    std::optional<convergence::Report> report{};  // Not set with `convergence: off`.
  };

  /// Prepares a client. It does not contact the node yet.
  static base::Result<std::unique_ptr<ConsoleClient>> open(const config::Endpoint& address);

  /// Fetches the node's report, and blocks until it has arrived or the request has failed.
  base::Result<Status> status();
  /// The error has the code Refused if the node rejected the command. After any other error the
  /// node may or may not have received it.
  base::Result<void> send(const convergence::OperatorCommand& command);

  /// Posts `body` with the header lines `fields`, and returns a response of up to `bytes_max`.
  /// The error has only the cause, and the code Refused for a status other than 200.
  base::Result<std::string> post(const std::string& path, std::string_view fields,
                                 std::string_view body, std::size_t bytes_max,
                                 base::Millis timeout);

 private:
  explicit ConsoleClient(config::Endpoint address);
  /// Sends a POST if there is a body, and otherwise a GET.
  base::Result<std::string> exchange(const std::string& path, std::string_view body);

  config::Endpoint address_;
  bool is_known_console_ = false;
  base::MemoryBudget budget_{0};
  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<ring::Transport> transport_;
};

}  // namespace kvferry::cli
