// Replies of cluster nodes, Sentinels and replicas: a layout gives each slot and each address to
// one server, and every address that is accepted can be connected to.
//
// The input is an array of up to four replies, or else an event or an address pattern.
#include <array>
#include <set>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "proxy/placement/address_pattern.h"
#include "proxy/topology/cluster_view.h"
#include "proxy/topology/layout_servers.h"
#include "proxy/topology/role_replies.h"
#include "proxy/topology/sentinel_replies.h"

namespace {

namespace placement = kvferry::placement;
namespace topology = kvferry::topology;
using kvferry::fuzz::require;

void require_address(std::string_view host, std::uint16_t port) {
  require(placement::is_valid_host(host) && port != 0);
}

void require_sound_layout(const kvferry::base::Result<topology::ClusterMap>& map) {
  if (!map) {
    return;
  }
  const auto view = topology::make_cluster_view(*map, {}, "asked", topology::NodeRules({}),
                                                kvferry::backend::PreferAddress::Ip);
  if (!view) {
    return;
  }
  std::array<bool, topology::kClusterSlotCount> is_owned{};
  std::size_t count = 0;
  for (const topology::Shard& shard : view->layout.shards) {
    require(!shard.slots.empty());
    for (const placement::SlotRange& range : shard.slots) {
      for (std::size_t slot = range.first; slot <= range.last; ++slot, ++count) {
        require(slot < is_owned.size() && !is_owned[slot]);
        is_owned[slot] = true;
      }
    }
  }
  require(count == view->slot_count);
  std::set<std::string> labels;
  for (const placement::ServerOptions& server : topology::servers_of(view->layout)) {
    require_address(server.host, server.port);
    require(labels.insert(server.label).second);
  }
  require(topology::doubt_about(*view, *view) == topology::Doubt::None);
}

void check_text(std::string_view text) {
  if (const auto change = topology::parse_master_switch(text)) {
    require_address(change->to.host, change->to.port);
  }
  require(kvferry::fuzz::is_inside(topology::master_of_event(text), text));
  const auto pattern = placement::AddressPattern::parse(text);
  if (const auto address = placement::parse_host_and_port(text)) {
    require(pattern && pattern->matches(address->host, address->port));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto parsed = topology::parse_reply(bytes);
  if (!parsed) {
    check_text(bytes);
    return 0;
  }
  const std::array replies = {parsed->item(0), parsed->item(1), parsed->item(2), parsed->item(3)};
  require_sound_layout(topology::parse_cluster_shards(replies[0], size % 2 == 0));
  require_sound_layout(topology::parse_cluster_slots(replies[0], replies[1]));
  if (const auto report = topology::parse_master_report(replies)) {
    require_address(report->primary.host, report->primary.port);
    for (const topology::ReportedReplica& replica : report->replicas) {
      require_address(replica.address.host, replica.address.port);
    }
  }
  static_cast<void>(topology::parse_cluster_info(replies[1]));
  static_cast<void>(topology::parse_role(replies[0], replies[1]));
  static_cast<void>(topology::parse_replication(replies[2]));
  return 0;
}
