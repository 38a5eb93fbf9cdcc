#include "tests/sim/convergence/cluster.h"

#include <algorithm>
#include <set>
#include <utility>

#include "ring/engine/state/node_clock.h"
#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

std::shared_ptr<const ring::Ring> make_ring(std::vector<ring::RingNode> nodes,
                                            const std::string& hash_tag = "{}") {
  return ring::Ring::make({.hash_tag = hash_tag}, std::move(nodes)).value();
}

/// A simulated store keeps the true time. If the peers do not correct a node's slow clock, its keys
/// therefore expire before it expects that, which is a loss of data.
bool expires_keys_early(const Machine& machine) {
  return machine.process != nullptr &&
         machine.clock_offset_ms + machine.process->routing().clock_correction_ms <
             -kClockSkewMax.count();
}

}  // namespace

Settings fast_settings() {
  using base::Millis;
  Settings settings;
  settings.options.orders_remote_writes = false;  // The unordered path has more ways to fail.
  settings.options.is_on = true;
  settings.options.repair_interval = Millis(400);
  settings.options.sweep_interval = Millis(400);
  settings.local_timeout = Millis(200);
  settings.remote_timeout = Millis(250);
  settings.repair_timeout = Millis(300);
  settings.status_interval = Millis(250);
  settings.retry_window = Millis(150);
  settings.own_rack_grace = Millis(10);
  settings.switch_delay = Millis(20);
  settings.horizon_lag = Millis(400);
  settings.urgent_horizon_lag = Millis(20);
  settings.purge_delay = Millis(600);
  settings.segment_bits = 4;
  settings.log = {.heartbeat_interval = Millis(40),
                  .election_timeout = Millis(120),
                  .election_stagger = Millis(20),
                  .repeat_interval = Millis(20),
                  .leadership_transfer_delay = Millis(300),
                  .pause_max = Millis(40),
                  .stall_timeout = Millis(100),
                  .resubmit_interval = Millis(60),
                  .kept_silence_max = Millis(1'000),
                  .copy_pause_min = Millis(250),
                  .copy_pause_max = Millis(2'000)};
  return settings;
}

Cluster::Cluster(Run& run, Layout layout) : run_(run), layout_(std::move(layout)), fabric_(run) {
  for (std::size_t datacenter = 0; datacenter < layout_.datacenters.size(); ++datacenter) {
    const std::vector<std::size_t>& racks = layout_.datacenters[datacenter];
    for (std::size_t rack = 0; rack < racks.size(); ++rack) {
      for (std::size_t node = 0; node < racks[rack]; ++node) {
        const auto token = static_cast<std::uint32_t>(UINT32_MAX / racks[rack] * (node + 1));
        add_machine(datacenter, "r" + std::to_string(rack), layout_.has_even_tokens ? token : 0);
      }
    }
  }
}

std::vector<Machine*> Cluster::members() {
  std::vector<Machine*> members;
  for (Machine& machine : machines_) {
    if (!machine.is_retired && !machine.is_outsider) {
      members.push_back(&machine);
    }
  }
  return members;
}

Machine& Cluster::any_member() {
  const std::vector<Machine*> all = members();
  return *all[run_.below(all.size())];
}

Machine* Cluster::leader() {
  Machine* leader = nullptr;
  std::uint64_t term = 0;
  for (Machine* const machine : members()) {
    const Report report = machine->engine() != nullptr ? machine->engine()->report() : Report();
    if (!report.ranges.empty() && report.ranges.front().leader == report.name &&
        report.ranges.front().term > term) {
      leader = machine;
      term = report.ranges.front().term;
    }
  }
  return leader;
}

std::size_t Cluster::rack_count(std::size_t datacenter) {
  std::set<std::string_view> racks;
  for (const Machine* const machine : members()) {
    if (machine->address.datacenter == datacenter) {
      racks.insert(machine->node.rack);
    }
  }
  return racks.size();
}

std::vector<Machine*> Cluster::owners_of(const std::string& key) {
  const std::vector<Machine*> all = members();
  std::vector<ring::RingNode> nodes;
  for (const Machine* const machine : all) {
    nodes.push_back(machine->node);
  }
  const auto ring = make_ring(std::move(nodes));
  std::vector<Machine*> owners;
  for (const std::uint32_t owner : ring->owners(ring->group_of(key))) {
    owners.push_back(all[owner]);
  }
  return owners;
}

Machine& Cluster::add_machine(std::size_t datacenter, const std::string& rack,
                              std::uint32_t token) {
  const bool withholds_logs = layout_.settings.withholds_logs_for_test &&
                              std::ranges::all_of(machines_, &Machine::withholds_logs);
  Machine& machine = machines_.emplace_back();
  machine.address = {.machine = machines_.size() - 1, .datacenter = datacenter};
  machine.node = {
      .datacenter = "dc" + std::to_string(datacenter),
      .rack = rack,
      .tokens = {{.magnitude =
                      token != 0 ? token : static_cast<std::uint32_t>(run_.world().random())}},
      .name = machine.address.name()};
  machine.id = id_of(machine.node);
  machine.withholds_logs = withholds_logs;
  machine.server.is_cache = layout_.are_caches;
  machine.server.has_databases = layout_.has_databases;
  machine.server.name = machine.node.name;
  machine.server.reorders = layout_.stores_reorder;
  machine.server.sync_time = layout_.sync_time;
  machine.server.piece_bytes = layout_.piece_bytes;
  machine.server.piece_time = layout_.piece_time;
  machine.server.split_chance = layout_.split_chance;
  machine.server.note_bytes = layout_.note_bytes;
  machine.server.limits.is_nearly_full = layout_.are_stores_nearly_full;
  machine.server.clock_offset_ms =
      static_cast<std::int64_t>(run_.below(kStoreClockErrorMax.count()));
  if (run_.is_traced()) {
    run_.trace(machine.node.name + " is " + machine.node.datacenter + "/" + rack + "/" +
               std::to_string(machine.node.tokens.front().magnitude) + ", id " +
               std::to_string(static_cast<std::int64_t>(machine.id) % kShownNumbersEnd));
  }
  return machine;
}

RingDescription Cluster::describe_ring(const Machine& self, const Machine* omitted) const {
  std::vector<ring::RingNode> nodes = self.seeds.value_or(std::vector<ring::RingNode>());
  for (const Machine& machine : machines_) {
    if (!self.seeds && machine.id != self.id && machine.is_listed && &machine != omitted) {
      nodes.push_back(machine.node);
    }
  }
  const auto own = static_cast<std::uint32_t>(nodes.size());
  nodes.push_back(self.node);
  return {.ring = make_ring(std::move(nodes), self.hash_tag),
          .self = own,
          .own_address = self.node.name};
}

void Cluster::start(Machine& machine) {
  if (machine.process != nullptr || machine.is_retired || !machine.may_start) {
    return;
  }
  run_.trace(machine.node.name + " STARTS");
  if (const std::optional<NodeState> state = machine.saved_state();
      state && &machine == changing_member && state->members.ring_id() == 0) {
    machine.has_store_without_id = true;  // The ring may have got its id without this newcomer.
  }
  Settings settings = layout_.settings;
  settings.withholds_logs_for_test = machine.withholds_logs;
  settings.options.ordering_datacenter =
      machine.ordering_in_file.value_or(settings.options.ordering_datacenter);
  processes_.push_back(std::make_unique<Process>(run_, fabric_, machine, ledger_, settings,
                                                 describe_ring(machine, nullptr)));
  machine.process = processes_.back().get();
}

void Cluster::kill(Machine& machine, bool notifies_peers) {
  if (machine.process == nullptr) {
    return;
  }
  run_.trace(machine.node.name + " is KILLED");
  std::exchange(machine.process, nullptr)->kill(notifies_peers);
  if (!layout_.keeps_records) {
    StoreImage& image = machine.server.image;
    image = {.entries = std::move(image.entries)};
    std::erase_if(image.entries, [](const auto& entry) { return !entry.second.is_present(); });
    for (auto& [key, entry] : image.entries) {
      entry.version = {};
    }
  }
}

void Cluster::restart_store(Machine& machine, StoreImage image) {
  if (machine.process != nullptr) {
    machine.process->store().disconnect();
  }
  run_.trace("the store of " + machine.node.name + " RESTARTS");
  machine.server.image = std::move(image);
  machine.server.image.is_intact = false;
}

void Cluster::announce(Machine& machine, const Machine* omitted) {
  if (machine.process != nullptr) {
    run_.trace(machine.node.name + " DISCOVERS a ring" +
               (omitted != nullptr ? " without " + omitted->node.name : ""));
    machine.process->set_ring(describe_ring(machine, omitted));
  }
}

bool Cluster::expects_logs() {
  return layout_.settings.options.ordering_datacenter != ring::kLocalOrdering &&
         std::ranges::none_of(members(), &Machine::withholds_logs);
}

bool Cluster::has_switched_to_logs() {
  has_switched_to_logs_ =
      has_switched_to_logs_ || std::ranges::all_of(members(), [](const Machine* member) {
        return member->process != nullptr && !member->process->routing().log_datacenter.empty();
      });
  return has_switched_to_logs_;
}

bool Cluster::may_lose_data(const Machine& machine) {
  has_adopted_ = has_adopted_ || std::ranges::all_of(members(), [](const Machine* member) {
                   return member->saved_state().value_or(NodeState()).has_adopted;
                 });
  const std::size_t datacenter = machine.address.datacenter;
  const std::size_t racks = rack_count(datacenter);
  std::set<std::string_view> affected_racks = {machine.node.rack};
  for (const Machine& other : machines_) {
    // A follower that has fetched keys ahead of its position copies next. With two racks, it is
    // then no whole replica.
    const bool may_copy_soon =
        racks == 2 && other.fetched_at &&
        run_.now() - *other.fetched_at < 2 * layout_.settings.log.election_timeout;
    // Recovery does not copy keys without a version, so a loss lasts until adoption has ended.
    const bool is_affected =
        &other == changing_member || may_copy_soon || (other.has_lost_data && !has_adopted_) ||
        (!other.is_retired && !other.is_outsider && !other.has_all_writes(racks > 2)) ||
        (expires_keys_early(other) && expects_logs());
    if (other.address.datacenter == datacenter && is_affected) {
      affected_racks.insert(other.node.rack);
    }
  }
  // Of two racks, both have every acknowledged write.
  return !forbids_data_loss && !machine.has_foreign_store &&
         affected_racks.size() <= (racks == 2 ? 1 : (racks - 1) / 2);
}

}  // namespace kvferry::convergence::sim
