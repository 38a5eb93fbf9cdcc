#include "ring/engine/members_host.h"

#include <algorithm>
#include <utility>

#include "ring/engine/member_commands.h"
#include "ring/engine/node.h"
#include "ring/engine/state/local_state.h"

namespace kvferry::convergence {

void MembersHost::configure(const RingDescription& ring) {
  const ring::RingOptions& options = ring.ring->options();
  const std::string& ordering = node_.context.settings.options.ordering_datacenter;
  configured_ = {.hash = static_cast<std::uint8_t>(options.hash),
                 .distribution = static_cast<std::uint8_t>(options.distribution),
                 .hash_tag = options.hash_tag,
                 .buckets_hash = ring.buckets_hash,
                 .ordering_datacenter = ordering.substr(0, kAddressBytesMax),
                 .reads_at_dc_one = ring.read_level == ring::Consistency::DcOne,
                 .writes_at_dc_one = ring.write_level == ring::Consistency::DcOne};
}

members::Profile MembersHost::profile() const {
  members::Profile profile = configured_;
  profile.proposes_failover = node_.failover.is_proposed_by_file();
  if (node_.context.state.is_ready()) {
    profile.servers = node_.context.state.figures().processes;
    profile.servers.resize(std::min(profile.servers.size(), members::kProfileServersMax));
  }
  return profile;
}

members::LocalFacts MembersHost::facts() const {
  const LocalState& local = node_.context.state;
  const NodeState& state = local.get();
  const Ordering& ordering = node_.directory.ordering();
  const bool is_versioned = state.phase >= Phase::Switched;
  const bool has_records =
      node_.context.records.count() != 0 || (local.is_ready() && local.opening().has_records);
  return {.incarnation = state.incarnation,
          .is_store_known = !local.is_unknown(),
          .is_store_ready = local.is_ready(),
          .is_volatile = local.opening().is_volatile,
          .is_versioned = is_versioned,
          .has_versions = is_versioned && (has_records || !state.complete.empty()),
          .is_solo = state.is_solo,
          .is_overdue = node_.context.is_overdue(),
          .profile = profile(),
          .has_data = !state.complete.empty(),
          .decisions = {.epoch = std::max(local.epoch(),
                                          {.time = node_.context.applied_flushes.latest()}),
                        .failovers = ordering.generation,
                        .failover_stamp = ordering.stamp,
                        .is_failover_forced = !ordering.abandoned.empty()},
          .early_copy = node_.early_copy.stage()};
}

std::vector<RosterEntry> MembersHost::roster() const {
  return node_.context.roster.entries();
}

const RosterEntry* MembersHost::find_in_roster(NodeId id) const {
  const Roster::Member* const member = node_.context.roster.find(id);
  return member == nullptr ? nullptr : &member->entry;
}

Stamp MembersHost::incarnation_of(NodeId id) const {
  return node_.context.peers.incarnation(id);
}

bool MembersHost::is_responsive(NodeId id) const {
  return node_.context.peers.is_responsive(id);
}

bool MembersHost::is_ring_busy() const {
  return node_.context.timeouts.longest_pause(node_.context.environment.now()).count() != 0;
}

bool MembersHost::is_abandoned(std::string_view datacenter) const {
  return node_.directory.ordering().omits(datacenter);
}

bool MembersHost::do_all_agree() const {
  const auto agrees = [this](NodeId id) {
    const NodeStatus* const status = node_.context.peers.status(id);
    if (status == nullptr || status->members_hash != node_.context.roster.hash()) {
      return false;
    }
    const bool can_store_list = status->is_store_ready && !status->is_full;
    return can_store_list && status->state.phase == Phase::Enforced && !status->state.is_solo;
  };
  return node_.context.state.is_ready() && node_.context.state.get().phase == Phase::Enforced &&
         std::ranges::all_of(node_.context.roster.others(), agrees);
}

base::Result<void> MembersHost::check(const members::Change& change) const {
  return check_change(node_, change);
}

std::string MembersHost::delay_of_addition(const members::Change& change) const {
  return convergence::delay_of_addition(node_, change);
}

Stamp MembersHost::next_stamp(const Stamp& lower) {
  node_.context.clock.observe(lower);
  return node_.context.clock.next();
}

void MembersHost::send(NodeId link, const members::Hello& hello,
                       base::Callback<void(members::HelloResult)> done) {
  node_.context.messenger.greet(link, hello, std::move(done));
}

void MembersHost::send(NodeId to, const members::Proposal& proposal,
                       base::Callback<void(members::ProposalReply*)> done) {
  node_.context.messenger.call(to, proposal, std::move(done));
}

void MembersHost::reconnect_now(NodeId link) {
  node_.context.network.reconnect_now(link);
}

void MembersHost::save(base::Callback<void(bool)> done) {
  node_.context.state.edit();
  if (done) {
    node_.context.state.save(std::move(done));
  }
}

void MembersHost::lose_data(std::string_view reason) {
  ++node_.context.counters.store_resets;
  node_.context.state.lose_data(reason);
}

void MembersHost::empty_store() {
  node_.failover.forget();
  node_.context.state.start_empty();
}

void MembersHost::on_list() {
  node_.context.state.review_unclaimed_keys();
  node_.status_exchange.follow_list();
}

void MembersHost::on_discovered(const RosterEntry& entry) {
  node_.status_exchange.merge_roster({&entry, 1});
}

void MembersHost::on_open_changed(NodeId id) {
  node_.status_exchange.start_over(id);
}

void MembersHost::wake_after(base::Millis delay) {
  if (delay.count() == 0) {
    node_.context.wake();
  } else {
    node_.context.wake_after(delay);
  }
}

}  // namespace kvferry::convergence
