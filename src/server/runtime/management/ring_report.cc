#include "server/runtime/management/ring_report.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <vector>

#include "ring/node/convergence_json.h"

namespace kvferry::runtime {
namespace {

constexpr double kPartsPerMillion = 1e6;

std::string_view state_of_node(const ring::NodePlan& plan,
                               const std::optional<convergence::Report>& report,
                               std::uint32_t index) {
  if (plan.places.at(plan.whole.members.at(index)).is_held_down) {
    return "held_down";
  }
  if (!report) {
    return "unknown";
  }
  const auto member = std::ranges::find(report->members, plan.whole.ring->nodes()[index].name,
                                        &convergence::MemberReport::address);
  return member == report->members.end() ? "unknown" : name_of(member->condition);
}

std::uint64_t missed_writes_of(const ring::MissedWrites& missed, std::string_view address) {
  std::uint64_t sum = 0;
  if (const auto node = missed.nodes().find(address); node != missed.nodes().end()) {
    for (const auto& [kind, count] : node->second.counts) {
      sum += count;
    }
  }
  return sum;
}

}  // namespace

void write_ring_node(base::JsonWriter& out, const ring::NodePlan& plan,
                     const std::optional<convergence::Report>& report, std::uint32_t index) {
  const ring::RingNode& node = plan.whole.ring->nodes()[index];
  out.field("address", node.name);
  out.field("datacenter", node.datacenter);
  out.field("rack", node.rack);
  out.field("self", index == plan.whole.self);
  out.field("state", state_of_node(plan, report, index));
}

std::string compose_ring_report(const RingService& service) {
  const ring::NodePlan* const plan = service.plan();
  if (plan == nullptr) {
    return "{\"nodes\":[]}\n";
  }
  service.ask_for_loads();
  const std::optional<convergence::Report> report = service.convergence_report();
  const std::vector<double> shares = plan->whole.ring->shares();
  const ring::MissedWrites missed = service.details().missed;

  base::JsonWriter out;
  out.open('{');
  out.field("read_consistency", name_of(plan->levels.read));
  out.field("write_consistency", name_of(plan->levels.write));
  out.key("ports");
  out.open('{');
  const ring::NodeConfig& node = *service.config();
  for (const auto& [key, address] :
       {std::pair("listen", &node.listen), std::pair("sentinel_listen", &node.sentinel_listen),
        std::pair("primary_listen", &node.primary_listen),
        std::pair("cluster_listen", &node.cluster_listen)}) {
    if (address->is_set()) {
      out.field(key, address->to_string());
    }
  }
  out.close('}');
  out.key("nodes");
  out.open('[');
  for (std::uint32_t index = 0; index < shares.size(); ++index) {
    out.open('{');
    write_ring_node(out, *plan, report, index);
    out.field("share_ppm",
              static_cast<std::uint64_t>(std::lround(shares[index] * kPartsPerMillion)));
    out.field("missed_writes", missed_writes_of(missed, plan->whole.ring->nodes()[index].name));
    out.close('}');
  }
  out.close(']');
  out.key("report");
  return out.take() + (report ? ring::compose_report_json(*report) : "null") + "}\n";
}

}  // namespace kvferry::runtime
