#include "server/cli/ring/change_preview.h"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <utility>
#include <vector>

#include "core/base/printable.h"
#include "ring/engine/state/layout.h"
#include "ring/gossip/node_config.h"
#include "ring/gossip/seeds.h"
#include "server/cli/ring/node_names.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {
namespace {

/// Returns the members that own keys, under their names in the report.
std::vector<ring::RingNode> owners_in(const convergence::Report& report) {
  using enum convergence::Condition;
  std::vector<ring::RingNode> owners;
  for (const convergence::MemberReport& member : report.members) {
    const auto seed = ring::parse_seed(seed_of(member.name, "host:1", member.tokens));
    if (seed && member.condition != Left && member.condition != Leaving &&
        member.condition != Proposed) {
      owners.emplace_back(ring::node_of(*seed)).name = member.name;
    }
  }
  return owners;
}

std::string split_warning_text(const ring::RingNode& added, std::vector<ring::RingNode> owners) {
  const std::string name = convergence::name_of(convergence::entry_of(added));
  if (has_divided_rack(owners) || std::ranges::count(owners, name, &ring::RingNode::name) != 0) {
    return {};
  }
  owners.push_back(added);
  return has_divided_rack(owners) ? fmt::format("warning: {}\n", kFirstSplitWarning) : "";
}

std::string remaining_shares_text(const convergence::Report& report) {
  const std::string rack = report.name.substr(0, report.name.rfind('/') + 1);
  std::vector<ring::RingNode> owners = owners_in(report);
  std::erase_if(owners, [&](const ring::RingNode& node) { return !node.name.starts_with(rack); });
  const auto self = std::ranges::find(owners, report.name, &ring::RingNode::name);
  if (self == owners.end() || report.token_max == 0) {
    return {};
  }
  std::rotate(self, self + 1, owners.end());
  // The shares depend only on the width of the hash.
  const bool is_narrow = report.token_max == ring::largest_place(ring::KeyHash::Crc32);
  const ring::RingOptions options{.hash = is_narrow ? ring::KeyHash::Crc32 : ring::KeyHash::Murmur};
  const auto with_self = ring::Ring::make(options, owners);
  const auto without_self = ring::Ring::make(options, {owners.begin(), owners.end() - 1});
  if (!with_self || !without_self) {
    return {};  // The whole rack leaves, so no share changes.
  }
  const std::vector<double> before = (*with_self)->shares();
  std::vector<double> after = (*without_self)->shares();
  after.push_back(0);
  std::vector<TableRow> rows = {{"NODE", "KEYS", "AFTERWARDS"}};
  for (std::size_t at = 0; at < owners.size(); ++at) {
    rows.push_back({base::terminal_safe(owners[at].name), fmt::format("{:.1f} %", before[at] * 100),
                    fmt::format("{:.1f} %", after[at] * 100)});
  }
  return table_text(rows, "<>>");
}

}  // namespace

bool has_divided_rack(std::span<const ring::RingNode> nodes) {
  std::set<std::pair<std::string_view, std::string_view>> racks;
  for (const ring::RingNode& node : nodes) {
    racks.emplace(node.datacenter, node.rack);
  }
  return racks.size() < nodes.size();
}

std::string change_preview_text(const convergence::OperatorCommand& command,
                                const convergence::Report& before) {
  using Kind = convergence::OperatorCommand::Kind;
  if (command.kind == Kind::Add || command.kind == Kind::ForcedAdd) {
    return split_warning_text(command.seed, owners_in(before));
  }
  return command.kind == Kind::Leave || command.kind == Kind::ForcedLeave
             ? remaining_shares_text(before)
             : "";
}

}  // namespace kvferry::cli
