#include "server/cli/ring/node_names.h"

#include <fmt/format.h>
#include <map>

#include "core/base/text.h"

namespace kvferry::cli {
namespace {

/// The names of the nodes that fit, by their seeds.
using FittingNodes = std::map<std::string, std::string>;

void add_if_meant(std::string_view given, const std::string& name, const std::string& address,
                  std::string_view tokens, FittingNodes& found) {
  const std::string seed = seed_of(name, address, tokens);
  const std::string place =
      seed.substr(address.size(), seed.rfind(':') - address.size());  // :RACK:DATACENTER
  const std::string host(host_in(address));
  if (given == host || given == address || given == host + place || given == address + place ||
      given == seed) {
    found.emplace(seed, name);
  }
}

base::Error ambiguous_node(std::string_view given, const FittingNodes& found) {
  std::string seeds;
  for (const auto& [seed, name] : found) {
    seeds += (seeds.empty() ? "" : ", ") + seed;
  }
  return {base::ErrorCode::InvalidInput,
          fmt::format("'{}' fits several nodes; give one of {}", given, seeds)};
}

base::Result<std::string> only_seed(std::string_view given, const FittingNodes& found) {
  if (found.empty()) {
    return base::Error(
        base::ErrorCode::NotFound,
        fmt::format("the ring knows no new node '{}'; start it, or give its whole line in 'seeds', "
                    "host:port:rack:datacenter:token, as 'kvferry ring init' prints it",
                    given));
  }
  if (found.size() > 1) {
    return ambiguous_node(given, found);
  }
  return found.begin()->first;
}

FittingNodes find_members(std::string_view given, const convergence::Report& report) {
  FittingNodes found;
  for (const convergence::MemberReport& member : report.members) {
    if (member.condition != convergence::Condition::Left) {
      add_if_meant(given, member.name, member.address, member.tokens, found);
    }
  }
  return found;
}

}  // namespace

std::string_view host_in(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

std::string seed_of(std::string_view name, std::string_view address, std::string_view tokens) {
  const std::string_view datacenter = base::take_until(name, "/");
  const std::size_t token = name.rfind('/');
  return fmt::format("{}:{}:{}:{}", address, name.substr(0, token), datacenter,
                     tokens.empty() ? name.substr(token + 1) : tokens);
}

base::Result<std::string> find_added_node(std::string_view given,
                                          const convergence::Report& report) {
  FittingNodes found;
  for (const convergence::Notice& notice : report.notices) {
    if (notice.kind == convergence::Notice::Kind::Proposed ||
        notice.kind == convergence::Notice::Kind::Joining) {
      add_if_meant(given, notice.node, notice.address, notice.tokens, found);
    }
  }
  if (found.empty()) {
    found = find_members(given, report);
  }
  return only_seed(given, found);
}

base::Result<std::string> find_moved_node(std::string_view given,
                                          const convergence::Report& report) {
  using convergence::Condition;
  const std::string host(given.substr(0, given.find(':', given.rfind(']') + 1)));
  FittingNodes found;
  for (const Condition wanted : {Condition::Down, Condition::Left}) {
    for (const convergence::MemberReport& member : report.members) {
      if (member.condition == wanted && !member.address.empty()) {
        add_if_meant(given, member.name,
                     host + member.address.substr(host_in(member.address).size()), member.tokens,
                     found);
      }
    }
    if (!found.empty()) {
      break;
    }
  }
  return only_seed(given, found);
}

base::Result<std::string> find_removed_node(std::string_view given,
                                            const convergence::Report& report) {
  const FittingNodes found = find_members(given, report);
  if (found.size() > 1 && given.find(':', given.rfind(']') + 1) == std::string_view::npos) {
    return ambiguous_node(given, found);
  }
  // The node itself knows a member's name and its address, and which of two at one address is down.
  return found.size() == 1 ? found.begin()->second : std::string(given);
}

}  // namespace kvferry::cli
