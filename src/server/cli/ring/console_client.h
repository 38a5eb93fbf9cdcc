// ConsoleClient: blocking requests to the console of a running ring node (its stats_listen).
//
// A request carries the admin token only after the node has asked for it.
//
// Errors:  each names the address and what to do.
// Threads: one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "ring/discovery/http_client.h"
#include "ring/model/report.h"
#include "server/cli/ring/admin_token.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {

inline constexpr std::string_view kDefaultConsoleAddress = "127.0.0.1:22222";

struct ConsoleCredentials {
  std::optional<AdminToken> token{};  // If unset, the client looks for the node's.
  net::TlsContextPtr tls{};           // Null for plain HTTP.
};

/// The options of the commands that may need the admin token.
struct ConsoleFlags {
  /// The options point into this object.
  std::vector<Option> options() { return {{"--token-file", &token_files}, {"--cacert", &ca_file}}; }
  /// Reads the files. An error names the option.
  base::Result<ConsoleCredentials> read() const;

  std::vector<std::string> token_files{};  // The last one counts.
  std::string ca_file{};
};

class ConsoleClient {
 public:
  struct Status {
    std::string json{};                           // The body as the node sent it.
    std::optional<convergence::Report> report{};  // Not set with `convergence: off`.
  };

  /// Prepares a client. It does not contact the node yet.
  static base::Result<std::unique_ptr<ConsoleClient>> open(const config::Endpoint& address,
                                                           ConsoleCredentials credentials);

  /// Fetches the node's report, and blocks until it has arrived or the request has failed.
  base::Result<Status> status();
  /// The error has the code Refused if the node rejected the command. After any other error the
  /// node may or may not have received it.
  base::Result<void> send(const convergence::OperatorCommand& command);

  /// Posts `body`, or sends a GET if it is empty. Returns a response of up to `bytes_max`.
  /// The error has only the cause, and the code Refused for a status other than 200.
  base::Result<std::string> request(const std::string& path, std::string_view body,
                                    std::size_t bytes_max, base::Millis timeout);

 private:
  explicit ConsoleClient(config::Endpoint address);
  base::Result<std::string> get_without_token(const std::string& path);
  /// `token` may be null.
  base::Result<std::string> exchange(const std::string& path, std::string_view body,
                                     const AdminToken* token, std::size_t bytes_max,
                                     base::Millis timeout);

  config::Endpoint address_;
  std::optional<AdminToken> token_;
  bool is_token_demanded_ = false;
  bool is_known_console_ = false;
  base::MemoryBudget budget_{0};
  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<ring::Transport> transport_;
};

}  // namespace kvferry::cli
