#include "ring/node/sentinel/sentinel_view.h"

#include <fmt/format.h>
#include <utility>

#include "ring/model/version.h"

namespace kvferry::ring {

SentinelView sentinel_view_of(std::string name, const convergence::Report& report) {
  using convergence::Condition;
  SentinelView view{.name = std::move(name)};
  for (const convergence::MemberReport& member : report.members) {
    if (!member.is_local || member.client_ports.sentinel.port == 0 ||
        member.condition == Condition::Left) {
      continue;
    }
    const bool is_leader = !report.ranges.empty() && report.ranges.front().leader == member.name;
    const bool is_serving =
        member.condition == Condition::Serving || member.condition == Condition::Adopting;
    view.nodes.push_back({.id = fmt::format("{:040x}", convergence::hash_bytes(member.name)),
                          .ports = member.client_ports,
                          .is_self = member.is_self,
                          .is_serving = is_serving});
    if (is_serving && (is_leader || !view.primary)) {
      view.primary = member.client_ports.data;
    }
  }
  return view;
}

}  // namespace kvferry::ring
