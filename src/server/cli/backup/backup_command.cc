#include "server/cli/backup/backup_command.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <sys/stat.h>
#include <utility>

#include "config/syntax/address_text.h"
#include "core/base/printable.h"
#include "ring/node/convergence_json.h"
#include "server/cli/backup/ring_backup.h"
#include "server/cli/backup/ring_restore.h"
#include "server/cli/exit_status.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr int kExitTransferFailed = 1;
constexpr int kExitTransferWithoutNode = 3;

struct TransferRequest {
  bool is_restore = false;
  bool is_forced = false;
  config::Endpoint address{};
  ConsoleFlags console{};
  RestoreOptions options{};  // A backup uses only the path.
};

/// Returns the mistake in the operands, or an empty text.
std::string read_transfer_operands(std::vector<std::string> operands, TransferRequest& request) {
  if (request.options.may_replace && request.options.only_checks) {
    return "--replace has no effect with --check, which restores nothing";
  }
  if (config::Endpoint lone;
      operands.size() == 1 && (config::parse_endpoint(operands[0], {}, lone).is_set() ||
                               lone.is_unix() || operands[0].find("://") != std::string::npos)) {
    operands.emplace(operands.begin(), kDefaultConsoleAddress);
  }
  if (operands.size() != 2 || operands[1].empty()) {
    return "give one file, after the node's stats_listen address unless that is 127.0.0.1:22222";
  }
  if (std::ranges::any_of(operands, [](const std::string& word) { return word.contains("://"); })) {
    return request.is_restore
               ? "a restore reads only a backup's file; `kvferry copy SOURCE TARGET` "
                 "moves the keys of a running server into a ring"
               : "a backup can be written only to a file";
  }
  if (const auto error = config::parse_endpoint(operands[0], {}, request.address); error.is_set()) {
    return "ADDRESS " + error.message;
  }
  request.options.path = operands[1];
  return {};
}

/// The options point into `request`.
Subcommand transfer_command(const std::string& verb, TransferRequest& request) {
  request.is_restore = verb == "restore";
  Subcommand command{"ring " + verb, std::string(kRingBackupUsage), request.console.options()};
  if (request.is_restore) {
    command.options.push_back({"--replace", &request.options.may_replace});
    command.options.push_back({"--check", &request.options.only_checks});
  } else {
    command.options.push_back({"--force", &request.is_forced});
  }
  return command;
}

int run_transfer(std::string_view verb, const TransferRequest& request) {
  ProgressLine line(stdout, terminal_columns(stdout));
  const auto give_up = [&](int exit_status, std::string_view reason) {
    line.clear();
    fmt::print(stderr, "kvferry ring {}: {}\n", verb, base::terminal_safe(reason));
    return exit_status;
  };
  const auto credentials = request.console.read();
  if (!credentials) {
    return give_up(kExitUsage, credentials.error().text());
  }
  const auto console = ConsoleClient::open(request.address, *credentials);
  if (!console) {
    return give_up(kExitTransferWithoutNode, console.error().text());
  }
  const auto status = (*console)->status();
  const std::optional<convergence::Report> report = status ? status->report : std::nullopt;
  if (!report) {
    return give_up(kExitTransferWithoutNode,
                   status ? std::string(ring::kConvergenceOffText) : status.error().text());
  }
  RingClient client(**console, request.address.to_string());
  const auto done =
      request.is_restore
          ? restore_ring(client, request.options, report->ring_id, line)
          : back_up_ring(client, request.options.path, report->ring_id, request.is_forced, line);
  return done ? 0 : give_up(kExitTransferFailed, done.error().text());
}

}  // namespace

bool is_backup_command(const std::vector<std::string>& arguments) {
  if (arguments.empty() || (arguments.front() != "backup" && arguments.front() != "restore")) {
    return false;
  }
  struct stat file{};
  if (stat(arguments.front().c_str(), &file) != 0 || S_ISDIR(file.st_mode)) {
    return true;
  }
  // A node's file may be named "backup" or "restore". The word is then the command only if an
  // address follows it.
  TransferRequest request;
  std::vector<std::string> operands;
  const Subcommand::Reading reading =
      transfer_command(arguments.front(), request).read(std::span(arguments).subspan(1), operands);
  return reading.mistake.empty() && operands.size() == 2 &&
         read_transfer_operands(operands, request).empty() &&
         (stat(request.address.path.c_str(), &file) != 0 || S_ISSOCK(file.st_mode));
}

int run_backup_command(const std::vector<std::string>& arguments) {
  TransferRequest request;
  const Subcommand command = transfer_command(arguments.front(), request);
  std::vector<std::string> operands;
  if (const std::optional<int> status = command.parse(std::span(arguments).subspan(1), operands)) {
    return *status;
  }
  if (const std::string mistake = read_transfer_operands(operands, request); !mistake.empty()) {
    return command.refuse(mistake);
  }
  return run_transfer(arguments.front(), request);
}

}  // namespace kvferry::cli
