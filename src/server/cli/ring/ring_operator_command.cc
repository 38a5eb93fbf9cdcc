#include "server/cli/ring/ring_operator_command.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fmt/format.h>
#include <optional>
#include <ranges>
#include <sys/stat.h>
#include <thread>
#include <utility>

#include "config/syntax/address_text.h"
#include "config/syntax/suggest.h"
#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/base/printable.h"
#include "ring/gossip/node_config.h"
#include "ring/model/timeouts.h"
#include "ring/node/convergence_json.h"
#include "server/cli/ring/change_preview.h"
#include "server/cli/ring/console_client.h"
#include "server/cli/ring/job_tracker.h"
#include "server/cli/ring/next_step.h"
#include "server/cli/ring/node_names.h"
#include "server/cli/ring/ring_status.h"
#include "server/cli/ring/terminal_text.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

using convergence::OperatorCommand;

constexpr int kExitUnhealthy = 1;  // A refused or failed command has this status too.
constexpr int kExitNoReport = 3;

constexpr base::Millis kProgressPollInterval{200};
/// How long a node may fail to report while a command waits for it.
constexpr base::Millis kNodeSilenceMax{10'000};

struct RingVerb {
  std::string_view word;
  std::optional<OperatorCommand::Kind> kind;  // Not set for `status`.
  std::string_view operand{};                 // Names what follows the address, if anything does.
  std::optional<OperatorCommand::Kind> forced{};  // The kind with --force, if it has that option.
};
constexpr std::array<RingVerb, 9> kRingVerbs = {
    {{"status", std::nullopt},
     {"repair", OperatorCommand::Kind::Repair},
     {"scrub", OperatorCommand::Kind::Scrub},
     {"leave", OperatorCommand::Kind::Leave, {}, OperatorCommand::Kind::ForcedLeave},
     {"join", OperatorCommand::Kind::Join},
     {"force", OperatorCommand::Kind::Force},
     {"add", OperatorCommand::Kind::Add, "the new node, such as 10.0.4.2",
      OperatorCommand::Kind::ForcedAdd},
     {"remove", OperatorCommand::Kind::Remove, "the member to remove",
      OperatorCommand::Kind::ForcedRemove},
     {"failover", OperatorCommand::Kind::Failover, "the datacenter that is to order the ring",
      OperatorCommand::Kind::ForcedFailover}}};

const RingVerb* find_ring_verb(std::string_view word) {
  const auto* const verb = std::ranges::find(kRingVerbs, word, &RingVerb::word);
  return verb == kRingVerbs.end() ? nullptr : verb;
}

/// Whether `word` can only be a node's address: a Unix socket, or a host and port that no file has
/// as its name.
bool is_node_address(const std::string& word) {
  struct stat file{};
  if (stat(word.c_str(), &file) == 0) {
    return S_ISSOCK(file.st_mode);
  }
  config::Endpoint address;
  return !config::parse_endpoint(word, {}, address).is_set() && !address.is_unix();
}

struct NodeRequest {
  std::string_view verb{};
  std::optional<OperatorCommand> command{};  // Not set for `status`.
  config::Endpoint address{};
  bool prints_json = false;
  bool returns_at_once = false;
  bool only_checks = false;
  /// How long `status` waits until the next node may stop. It is unset without `--wait`.
  std::optional<base::Seconds> wait{};
};

base::Error node_usage_error(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

/// Completes `request` from the operands.
base::Result<void> read_node_operands(const RingVerb& verb, bool is_forced,
                                      std::vector<std::string> operands, NodeRequest& request) {
  const std::optional<OperatorCommand::Kind> kind = is_forced ? verb.forced : verb.kind;
  const std::size_t expected = verb.operand.empty() ? 1 : 2;
  // A lone operand that is an address with the console's port is no node and no datacenter.
  if (operands.size() + 1 == expected && !(expected == 2 && operands.front().ends_with(":22222"))) {
    operands.emplace(operands.begin(), kDefaultConsoleAddress);
  }
  if (operands.size() > expected) {
    return node_usage_error(fmt::format("unexpected argument '{}'", operands[expected]));
  }
  if (operands.size() < expected || (expected == 2 && operands.back().empty())) {
    return node_usage_error(fmt::format("give {}", verb.operand));
  }
  if (const auto error = config::parse_endpoint(operands[0], {}, request.address); error.is_set()) {
    return node_usage_error("ADDRESS " + error.message);
  }
  if (kind) {
    request.command = {.kind = *kind, .node = expected == 2 ? operands.back() : ""};
  }
  const std::string_view node = operands.back();
  // Only a whole seed has a token, and the other spellings need the node's report.
  if (request.command && verb.kind == OperatorCommand::Kind::Add &&
      std::ranges::count(node.substr(node.rfind(']') + 1), ':') > 3) {
    const base::Result<ring::Seed> seed = ring::parse_seed(node);
    if (!seed) {
      return seed.error();
    }
    request.command->seed = ring::node_of(*seed);
  }
  return {};
}

/// Runs one request against its node.
class NodeSession {
 public:
  NodeSession(const NodeRequest& request, ConsoleClient& client)
      : request_(request), client_(client), line_(stdout, terminal_columns(stdout)) {}

  int run() {
    const auto status = await_health();
    if (!status) {
      return give_up(kExitNoReport, status.error().text());
    }
    if (request_.prints_json) {
      fmt::print("{}", status->json);
    }
    const std::optional<convergence::Report>& report = status->report;
    if (!report) {
      return give_up(kExitNoReport, ring::kConvergenceOffText);
    }
    if (request_.command) {
      const base::Result<OperatorCommand> command = complete(*request_.command, *report);
      return command ? run_command(*command, *report)
                     : give_up(kExitUnhealthy, command.error().text());
    }
    if (!request_.prints_json) {
      fmt::print("{}{}", status_text(*report),
                 is_healthy(*report) ? "" : next_step_text(*report, request_.address.to_string()));
      if (is_healthy(*report) && !succeeds(*report)) {
        fmt::print("wait: stop no node yet, because {}\n",
                   base::terminal_safe(report->readiness.stop_obstacle));
      }
    }
    return succeeds(*report) ? 0 : kExitUnhealthy;
  }

 private:
  bool succeeds(const convergence::Report& report) const {
    return is_healthy(report) && (!request_.wait || report.readiness.stop_obstacle.empty());
  }

  /// Returns the first status that succeeds, or else the last one within the request's time.
  base::Result<ConsoleClient::Status> await_health() {
    const base::SteadyTime deadline =
        std::chrono::steady_clock::now() + request_.wait.value_or(base::Seconds(0));
    for (;; std::this_thread::sleep_for(kProgressPollInterval)) {
      auto status = client_.status();
      const std::optional<convergence::Report> report = status ? status->report : std::nullopt;
      if ((report ? succeeds(*report) : status.has_value()) ||
          std::chrono::steady_clock::now() >= deadline) {
        return status;
      }
    }
  }

  /// Replaces the operator's spelling of a node by the one that the console takes.
  base::Result<OperatorCommand> complete(OperatorCommand command, convergence::Report report) {
    if (request_.verb == "remove") {
      const auto name = find_removed_node(command.node, report);
      if (!name) {
        return name.error();
      }
      command.node = *name;
    }
    if (request_.verb != "add" || !command.seed.tokens.empty()) {
      return command;
    }
    // A node that has just started needs a moment to contact the members.
    const base::SteadyTime deadline = std::chrono::steady_clock::now() + kNodeSilenceMax;
    auto line = find_added_node(command.node, report);
    while (!line && line.error().code() == base::ErrorCode::NotFound &&
           std::chrono::steady_clock::now() < deadline) {
      std::this_thread::sleep_for(kProgressPollInterval);
      const auto status = client_.status();
      report = status ? status->report.value_or(report) : report;
      line = find_added_node(command.node, report);
    }
    if (!line && line.error().code() == base::ErrorCode::NotFound) {
      line = find_moved_node(command.node, report);
    }
    const auto seed = line ? ring::parse_seed(*line) : base::Result<ring::Seed>(line.error());
    if (!seed) {
      return seed.error();
    }
    command.node = *line;
    command.seed = ring::node_of(*seed);
    return command;
  }

  int run_command(const OperatorCommand& command, const convergence::Report& before) {
    if (command.kind == OperatorCommand::Kind::Force) {
      fmt::print("{}", force_text(before));
      if (request_.only_checks) {
        return check_force(before.force);
      }
    }
    fmt::print("{}", change_preview_text(command, before));
    static_cast<void>(std::fflush(stdout));
    const bool is_member = before.condition < convergence::Condition::Leaving;
    const bool only_follows = command.kind == OperatorCommand::Kind::Join && is_member;
    if (const auto sent = only_follows ? base::Result<void>() : client_.send(command); !sent) {
      const bool is_refused = sent.error().code() == base::ErrorCode::Refused;
      return give_up(is_refused ? kExitUnhealthy : kExitNoReport, sent.error().text());
    }
    if (command.kind == OperatorCommand::Kind::ForcedFailover) {
      forced_from_ = before.ordering.datacenter;
      const auto status = client_.status();
      warn_of_loss(status ? status->report.value_or(before) : before);
    }
    fmt::print("{}", change_warning_text(command, before));
    if (!request_.returns_at_once) {
      return follow(JobTracker(command, before));
    }
    line_.print(fmt::format("{}: {} {}; 'kvferry ring status {}' shows its progress", request_.verb,
                            before.name, only_follows ? "is a member" : "accepted the command",
                            request_.address.to_string()));
    return 0;
  }

  int check_force(const convergence::ForceReport& force) {
    if (force.action != convergence::ForceReport::Action::None) {
      return 0;
    }
    return give_up(kExitUnhealthy, force.refusal);
  }

  /// A forced failover may give a datacenter up only later, when its silence shows.
  void warn_of_loss(const convergence::Report& report) {
    if (!forced_from_.empty() && !report.ordering.without.empty()) {
      std::string text = failover_loss_text(std::exchange(forced_from_, {}), report);
      text.pop_back();
      for (const auto line : std::views::split(text, '\n')) {
        line_.print(std::string(line.begin(), line.end()));
      }
    }
  }

  int follow(JobTracker tracker) {
    base::SteadyTime reported_at = std::chrono::steady_clock::now();
    for (;; std::this_thread::sleep_for(kProgressPollInterval)) {
      const auto status = client_.status();
      const base::SteadyTime now = std::chrono::steady_clock::now();
      if (!status) {
        // A node that is silent, unlike one that is gone, may be at work on a wide command.
        const bool may_be_busy = status.error().code() == base::ErrorCode::TimedOut;
        if (now - reported_at >=
            kNodeSilenceMax + (may_be_busy ? convergence::kPauseMax : base::Millis(0))) {
          return give_up(kExitNoReport, status.error().text());
        }
        line_.update(fmt::format("{}: the node does not answer", request_.verb), now);
        continue;
      }
      reported_at = now;
      const std::optional<convergence::Report>& report = status->report;
      if (!report) {
        return give_up(kExitNoReport, ring::kConvergenceOffText);
      }
      warn_of_loss(*report);
      const JobTracker::Step step = tracker.observe(*report, now);
      if (step.state == JobTracker::State::Failed) {
        return give_up(kExitUnhealthy, step.text);
      }
      const std::string text = fmt::format("{}: {}", request_.verb, step.text);
      if (step.state == JobTracker::State::Finished) {
        line_.print(text);
        return 0;
      }
      show_progress(text, step.blocked_by, now);
    }
  }

  /// The reason for a block gets a line of its own, because it may be wider than the terminal.
  void show_progress(const std::string& text, const std::string& blocked_by, base::SteadyTime now) {
    if (std::exchange(blocked_by_, blocked_by) != blocked_by && !blocked_by.empty()) {
      line_.print("blocked: " + blocked_by);
    }
    line_.update(blocked_by.empty() ? text : text + " (blocked)", now);
  }

  int give_up(int exit_status, std::string_view reason) {
    line_.clear();
    fmt::print(stderr, "kvferry ring {}: {}\n", request_.verb, base::terminal_safe(reason));
    return exit_status;
  }

  const NodeRequest& request_;
  ConsoleClient& client_;
  ProgressLine line_;
  std::string forced_from_;  // The datacenter that ordered before a forced failover.
  std::string blocked_by_;
};

}  // namespace

bool is_ring_operator_command(const std::vector<std::string>& arguments) {
  if (arguments.empty() || find_ring_verb(arguments.front()) == nullptr) {
    return false;
  }
  struct stat file{};
  if (stat(arguments.front().c_str(), &file) != 0) {
    return true;
  }
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (word == "--token-file" || word == "--cacert") {
      ++i;
    } else if (word != "--json" && word != "--no-wait" && word != "--force" && word != "--check" &&
               word != "--split") {
      return is_node_address(word);
    }
  }
  return false;
}

std::string_view suggest_ring_verb(std::string_view word) {
  std::vector<std::string_view> words = {"init", "backup", "restore"};
  for (const RingVerb& verb : kRingVerbs) {
    words.push_back(verb.word);
  }
  return config::suggest(word, words);
}

int run_ring_operator_command(const std::vector<std::string>& arguments) {
  const RingVerb* const verb = find_ring_verb(arguments.front());
  KVF_CHECK(verb != nullptr);
  NodeRequest request{.verb = verb->word};
  bool is_forced = false;
  ConsoleFlags flags;
  Subcommand command{fmt::format("ring {}", verb->word), std::string(kRingOperatorUsage),
                     flags.options()};
  command.options.push_back(verb->kind ? Option{"--no-wait", &request.returns_at_once}
                                       : Option{"--json", &request.prints_json});
  std::vector<std::string> waits;
  if (!verb->kind) {
    command.options.push_back({"--wait", &waits});
  }
  if (verb->kind == OperatorCommand::Kind::Force) {
    command.options.push_back({"--check", &request.only_checks});
  }
  if (verb->forced) {
    command.options.push_back({"--force", &is_forced});
  }
  bool allows_split = false;
  if (verb->kind && OperatorCommand{.kind = *verb->kind}.checks_split()) {
    command.options.push_back({"--split", &allows_split});
  }
  std::vector<std::string> operands;
  if (const std::optional<int> status = command.parse(std::span(arguments).subspan(1), operands)) {
    return *status;
  }
  for (const std::string& wait : waits) {
    std::uint32_t seconds = 0;
    if (!base::read_number(wait, seconds)) {
      return command.refuse(
          fmt::format("--wait needs a whole number of seconds, found '{}'", wait));
    }
    request.wait = base::Seconds(seconds);
  }
  if (const auto read = read_node_operands(*verb, is_forced, operands, request); !read) {
    return command.refuse(read.error().text());
  }
  if (request.command) {
    request.command->allows_split = allows_split;
  }
  const auto credentials = flags.read();
  if (!credentials) {
    return command.refuse(credentials.error().text());
  }
  const auto client = ConsoleClient::open(request.address, *credentials);
  if (!client) {
    fmt::print(stderr, "kvferry ring {}: {}\n", verb->word, client.error().text());
    return kExitNoReport;
  }
  return NodeSession(request, **client).run();
}

}  // namespace kvferry::cli
