#include "ring/node/convergence_console.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/http/query.h"
#include "ring/gossip/node_config.h"
#include "ring/node/convergence_json.h"

namespace kvferry::ring {
namespace {

using convergence::OperatorCommand;

constexpr std::string_view kEnableReadRepairPath = "/read_repairs/enable";
constexpr std::string_view kDisableReadRepairPath = "/read_repairs/disable";

constexpr std::string_view kDatacenterOperand = "DATACENTER, where DATACENTER is that of a member";

constexpr std::string_view kNodeOperand = "NODE, where NODE is the name or address of a member";
constexpr std::string_view kSeedOperand = "SEED, where SEED is host:port:rack:datacenter:token";

struct CommandRoute {
  OperatorCommand::Kind kind;
  std::string_view path;
  std::string_view help;
  // Help text for the argument that follows `path` in the URL. Empty if the command has none.
  std::string_view operand{};
};
constexpr std::array<CommandRoute, 12> kCommandRoutes = {{
    {OperatorCommand::Kind::Repair, "/convergence/repair",
     "compares versions with every peer now, and copies what is newer"},
    {OperatorCommand::Kind::Scrub, "/convergence/scrub",
     "compares the content of this node's keys with the other replicas"},
    {OperatorCommand::Kind::Leave, "/convergence/leave",
     "hands this node's ranges over and takes it out of the ring"},
    {OperatorCommand::Kind::ForcedLeave, "/convergence/forced_leave",
     "the same, even if the other nodes lack room for its keys"},
    {OperatorCommand::Kind::Join, "/convergence/join",
     "asks the members to add this node, also after it has left or was removed or replaced"},
    {OperatorCommand::Kind::Force, "/convergence/force",
     "does what 'force' in /convergence announces; writes may be lost"},
    {OperatorCommand::Kind::Remove, "/convergence/remove/",
     "NODE: takes an unreachable member out of the ring, if a majority agrees", kNodeOperand},
    {OperatorCommand::Kind::ForcedRemove, "/convergence/forced_remove/",
     "NODE: the same without a majority; writes may be lost", kNodeOperand},
    {OperatorCommand::Kind::Add, "/convergence/add/",
     "SEED: makes that node a member, or lets it replace an unreachable one", kSeedOperand},
    {OperatorCommand::Kind::ForcedAdd, "/convergence/forced_add/",
     "SEED: the same without a majority; writes may be lost", kSeedOperand},
    {OperatorCommand::Kind::Failover, "/convergence/failover/",
     "DATACENTER: makes it the ordering datacenter", kDatacenterOperand},
    {OperatorCommand::Kind::ForcedFailover, "/convergence/forced_failover/",
     "DATACENTER: the same without the unreachable datacenters; writes may be lost",
     kDatacenterOperand},
}};

std::string percent_encoded(std::string_view text) {
  constexpr std::string_view kKeptSigns = "-._~/:";
  std::string encoded;
  for (const char byte : text) {
    const bool is_kept = (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'z') ||
                         (byte >= 'A' && byte <= 'Z') ||
                         kKeptSigns.find(byte) != std::string_view::npos;
    encoded +=
        is_kept ? std::string(1, byte) : fmt::format("%{:02X}", static_cast<std::uint8_t>(byte));
  }
  return encoded;
}

http::Response answer_command(ConvergenceControl* control, const OperatorCommand& command,
                              std::string_view success = "OK\r\n") {
  if (control == nullptr) {
    return {.status = 409, .body = std::string(kConvergenceOffText) + "\n"};
  }
  if (const base::Result<void> started = control->command(command); !started) {
    return {.status = 409, .body = started.error().text() + "\n"};
  }
  return {.body = std::string(success)};
}

http::Response answer_route(ConvergenceControl* control, const CommandRoute& route,
                            const http::Request& request) {
  const std::string_view path = request.path;
  std::string operand =
      http::percent_decoded(path.substr(std::min(path.size(), route.path.size()))).value_or("");
  if (operand.empty() && !route.operand.empty()) {
    return {.status = 400,
            .body = fmt::format("use {}{} in /convergence, percent-encoded if necessary\n",
                                route.path, route.operand)};
  }
  OperatorCommand command{.kind = route.kind,
                          .node = std::move(operand),
                          .allows_split = http::query_value(request.query, "split") == "yes"};
  if (route.operand == kSeedOperand) {
    const base::Result<Seed> seed = parse_seed(command.node);
    if (!seed) {
      return {.status = 400, .body = seed.error().text() + "\n"};
    }
    command.seed = node_of(*seed);
  }
  return answer_command(control, command);
}

http::Response answer_read_repairs(ConvergenceControl* control, std::string_view path) {
  constexpr std::string_view kDisabled = "Read Repairs: DISABLED\r\n";
  if (control == nullptr) {
    // With `convergence: off`, keys have no versions, so read repair is impossible. The body says
    // so in Dynomite's wording.
    return {.status = path == kDisableReadRepairPath ? 200 : 501, .body = std::string(kDisabled)};
  }
  if (path == kEnableReadRepairPath) {
    return answer_command(control, {.kind = OperatorCommand::Kind::EnableReadRepair},
                          "Read Repairs: ENABLED\r\n");
  }
  if (path == kDisableReadRepairPath) {
    return answer_command(control, {.kind = OperatorCommand::Kind::DisableReadRepair}, kDisabled);
  }
  return {.status = 400, .body = "use /read_repairs/enable or /read_repairs/disable\n"};
}

}  // namespace

void add_convergence_routes(admin::AdminServer& server, ConvergenceControl* control) {
  server.add_route(
      "GET", kConvergencePath,
      [control](const http::Request&) {
        return http::Response{.content_type = "application/json",
                              .body = control == nullptr ? compose_convergence_off_json()
                                                         : compose_report_json(control->report())};
      },
      "the state of this node and its peers, and the progress of repairs");
  for (const CommandRoute& route : kCommandRoutes) {
    server.add_action(
        std::string(route.path),
        [control, &route](const http::Request& request) {
          return answer_route(control, route, request);
        },
        std::string(route.help));
  }
  server.add_tree(
      "/read_repairs/",
      [control](const http::Request& request) {
        return answer_read_repairs(control, request.path);
      },
      "enable or disable: whether quorum reads trigger the repair of stale replicas");
}

std::string path_of(const OperatorCommand& command) {
  if (command.kind == OperatorCommand::Kind::EnableReadRepair) {
    return std::string(kEnableReadRepairPath);
  }
  if (command.kind == OperatorCommand::Kind::DisableReadRepair) {
    return std::string(kDisableReadRepairPath);
  }
  const auto* const route = std::ranges::find(kCommandRoutes, command.kind, &CommandRoute::kind);
  KVF_CHECK(route != kCommandRoutes.end());
  return std::string(route->path) + percent_encoded(command.node) +
         (command.allows_split ? "?split=yes" : "");
}

}  // namespace kvferry::ring
