#include "ring/engine/state/status_exchange.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/state/local_state.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/phases.h"
#include "ring/engine/state/ports.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

bool is_well_formed(const Status& status) {
  constexpr std::int64_t kUnixMsMax = std::int64_t{1} << 46;
  const NodeState& state = status.state;
  const bool has_valid_time = status.unix_ms >= 0 && status.unix_ms < kUnixMsMax;
  const bool has_known_states = status.condition <= Condition::Left &&
                                state.phase <= Phase::Enforced &&
                                (!status.integrity || status.integrity->doubt.is_well_formed());
  const bool has_valid_places = state.owned.is_well_formed() && state.complete.is_well_formed() &&
                                state.outgoing.is_well_formed();
  const bool has_valid_outgoing =
      !status.integrity || status.integrity->intact_outgoing.is_well_formed();
  return has_valid_time && has_known_states && has_valid_places && has_valid_outgoing &&
         is_well_formed(state.roster);
}

void report_mismatch(const NodeContext& node, NodeId sender, Compatibility compatibility) {
  node.log(base::LogLevel::Error,
           compatibility == Compatibility::Outdated
               ? "this node counts as down, because it runs a release before 0.8.0; upgrade it"
               : "this node takes no part, because its ring settings differ; `kvferry ring status` "
                 "names the setting",
           {{"node", node.name(sender)}});
}

/// Records the FLUSHDBs that a peer reports. Call it only for a status that has just arrived. An
/// older status may name a FLUSHDB that no longer applies, because the peer's store has been
/// restored from a snapshot since.
void learn_flushes(NodeContext& node, const NodeStatus& peer) {
  if (peer.is_store_ready && node.state.is_ready() && peer.state.epoch == node.state.epoch()) {
    for (const FlushStamp& stamp : peer.flushes) {
      node.learn_flush(stamp);
    }
  }
}

}  // namespace

StatusExchange::StatusExchange(NodeContext& node, Phases& phases, StatusObserver& observer)
    : node_(node), phases_(phases), observer_(observer) {}

void StatusExchange::configure(const RingDescription& description) {
  phases_.set_ring_known(description.is_known);
  std::vector<Destination> discovered;
  for (const ring::RingNode& node : description.ring->nodes()) {
    if (id_of(node) != node_.self()) {
      discovered.push_back({.entry = entry_of(node), .address = node.name});
    }
  }
  node_.members.configure(description.own_address, discovered, description.links);
  // The nodes that service discovery names become the members directly only until the ring has
  // switched to versioned writes (`convergence: on`) or has agreed on a list of members. After
  // that, service discovery can only propose changes to the members.
  if (node_.state.get().phase < Phase::Switched && !node_.members.list().exists()) {
    apply(node_.roster.configure(*description.ring));
  }
  review_addresses();
}

void StatusExchange::review_addresses() {
  addressed_ = node_.members.directory();
  for (const auto& [id, member] : node_.roster.all()) {
    if (id != node_.self()) {
      node_.roster.set_address(id, node_.members.address_of(id));
    }
  }
}

void StatusExchange::on_state_loaded(const NodeState& stored) {
  phases_.note_stored(stored.phase);
  const MemberList& list = node_.members.list();
  if (stored.phase < Phase::Switched) {
    if (list.exists()) {
      follow_list();
    }
    return;
  }
  // The roster so far has only the nodes that service discovery has named, which may not exist.
  // Drop them, because the store has saved the ring's real members.
  if (node_.state.get().phase < Phase::Switched) {
    node_.roster.reset();
  }
  // `stored` was saved when the ring had the members `stored.roster`. Starting from those members,
  // replay the membership changes that this process has learned of, to find the parts of the hash
  // ring whose writes the store may have missed since.
  Roster then = node_.roster;
  then.reset();
  if (then.merge(stored.roster)) {
    const auto since = list.exists() ? then.assign(list) : then.merge(node_.roster.entries());
    if (since) {
      node_.state.follow_layout(*then.layout(), since->missed);
    }
  }
  auto change = list.exists() ? node_.roster.assign(list) : node_.roster.merge(stored.roster);
  if (change) {
    *change = {.is_changed = true};
  }
  apply(change);
  phases_.enter(stored.phase);
}

void StatusExchange::follow_list() {
  const MemberList& list = node_.members.list();
  if (node_.state.get().phase < Phase::Switched) {
    node_.roster.reset();
  }
  if (node_.state.get().is_solo && list.members.size() > 1) {
    node_.state.lose_data("the node served alone, and has now found the rest of the ring");
  }
  node_.state.edit().is_solo = false;
  const bool was_member = node_.roster.own().entry.member_state == MemberState::Member;
  const std::uint64_t old_hash = node_.roster.hash();
  const std::size_t old_count = node_.roster.others().size();
  apply(node_.roster.assign(list));
  if (node_.roster.others().size() < old_count) {
    withhold_list_until_saved(old_hash);
  }
  // If the list removes this node, the other members have decided that, so they know of it already.
  is_departure_known_ = is_departure_known_ || (was_member && node_.roster.has_left());
  check_own_incarnation();
}

/// Makes this node's statuses report the old list of members until it has saved the new, shorter
/// list. A leaving member stops as soon as all members report the new list. If this node reported
/// the list early and then crashed, it would forget the list, and without the stopped member there
/// might be no majority of the old members to decide it again.
void StatusExchange::withhold_list_until_saved(std::uint64_t old_hash) {
  if (unsaved_lists_++ == 0) {
    saved_roster_hash_ = old_hash;
  }
  node_.state.save([this](bool /*is_saved*/) {
    KVF_CHECK(unsaved_lists_ != 0);
    --unsaved_lists_;
    node_.announce();
  });
}

void StatusExchange::merge_roster(std::span<const RosterEntry> entries) {
  KVF_CHECK(!node_.members.list().exists());
  apply(node_.roster.merge(entries));
}

void StatusExchange::apply(const base::Result<Roster::Change>& change) {
  if (!change) {
    node_.log(base::LogLevel::Error, "ignoring a membership update that does not form a valid ring",
              {{"error", change.error().text()}});
    return;
  }
  if (!change->is_changed && followed_ != nullptr) {
    return;
  }
  review_addresses();
  const std::string& datacenter = node_.roster.own().entry.datacenter;
  for (const NodeId id : node_.roster.others()) {
    node_.peers.at(id).is_local = node_.roster.find(id)->entry.datacenter == datacenter;
  }
  node_.state.follow_layout(node_.layout(), change->missed);
  if (std::exchange(followed_, node_.roster.layout()) != node_.roster.layout()) {
    node_.records.follow_layout();
  }
  node_.status_schedule.follow_roster();
  on_peer_changed();
  node_.announce();
}

void StatusExchange::on_link(NodeId id, LinkState link) {
  Peer& peer = node_.peers.at(id);
  if (link == LinkState::Incapable && peer.link != link) {
    node_.log(base::LogLevel::Warning,
              node_.state.get().phase < Phase::Switched
                  ? "the ring does not use versions until this node has convergence: on"
                  : "this node counts as down until it has convergence: on",
              {{"node", node_.name(id)}});
  }
  peer.link = link;
  start_over(id);
}

void StatusExchange::start_over(NodeId id) {
  // This node may just have become a member again. It must then check whether another host with
  // another store has served under this node's name meanwhile, which would make this node's data
  // outdated.
  check_own_incarnation();
  Peer& peer = node_.peers.at(id);
  peer.is_greeted = false;
  peer.knows_of_drain = false;
  if (peer.link != LinkState::Untried && !node_.members.is_open(id) &&
      !node_.members.is_opening(id)) {
    observer_.on_peer_down(id);
  }
  peer.clock_base_ms.reset();
  peer.status.reset();
  exchange(id);
  on_peer_changed();
}

void StatusExchange::on_peer_changed() {
  ++peer_changes_;
  node_.wake();
}

void StatusExchange::exchange(NodeId id) {
  Peer& peer = node_.peers.at(id);
  if (!node_.members.is_open(id)) {
    return;
  }
  if (peer.asked_at.has_value()) {
    peer.must_ask_again = true;
    return;
  }
  peer.asked_at = peer.last_asked_at = node_.environment.now();
  const auto open = open_exchanges_.insert(peer.last_asked_at);
  peer.must_ask_again = false;
  node_.messenger.call(id, compose(id),
                       [this, id, open, was_stopping = node_.is_stopping](Status* reply) {
                         open_exchanges_.erase(open);
                         on_exchanged(id, was_stopping, reply);
                         if (node_.status_schedule.review(id)) {
                           on_peer_changed();
                         }
                       });
}

bool StatusExchange::has_late_exchange() const {
  return !open_exchanges_.empty() &&
         node_.environment.now() - *open_exchanges_.begin() > node_.settings.log.election_timeout;
}

void StatusExchange::on_exchanged(NodeId id, bool was_stopping, Status* reply) {
  Peer& peer = node_.peers.at(id);
  const base::SteadyTime now = node_.environment.now();
  // At most one Status to a peer is unanswered.
  KVF_AUDIT(peer.asked_at.has_value());
  const base::SteadyTime asked_at = peer.asked_at.value_or(now);
  const auto took = std::chrono::floor<base::Millis>(now - asked_at);
  peer.asked_at.reset();
  if (!node_.status_schedule.is_sparse() || !peer.is_greeted ||
      took >= node_.settings.log.election_timeout) {
    on_peer_changed();
  }
  // The status request has timed out, but the peer has announced since it was sent that it is busy
  // with slow work. The timeout did not allow for that work, so retry without dropping the
  // connection.
  if (reply == nullptr && peer.is_greeted && took >= node_.settings.status_interval &&
      took < node_.timeouts.pause_of(id, now)) {
    exchange(id);
    return;
  }
  if (reply == nullptr || !is_well_formed(*reply)) {
    peer.is_greeted = false;
    if (peer.link == LinkState::Up) {
      node_.network.reset(id);
    }
    return;
  }
  if (!node_.members.is_open_to(id, reply->clock.origin)) {
    // Ask again, because the connection has closed or has reached another process since the
    // request.
    exchange(id);
    return;
  }
  if (took <= kClockSampleTimeMax) {
    peer.clock_base_ms = node_.clock.base_of(reply->unix_ms + (took.count() / 2));
  }
  absorb(id, from_wire(std::move(*reply)));
  peer.knows_of_drain = was_stopping;
  if (!std::exchange(peer.is_greeted, true)) {
    observer_.on_peer_greeted(id);
  }
  observer_.on_peer_replied(id, asked_at);
  if (peer.must_ask_again) {
    exchange(id);
  }
}

std::optional<Status> StatusExchange::on_status(NodeId sender, Status request) {
  if (!is_well_formed(request)) {
    node_.messenger.report_malformed(MessageType::Status);
    return std::nullopt;
  }
  NodeStatus status = from_wire(std::move(request));
  const Roster::Member* const member = node_.roster.find(sender);
  if (member != nullptr && sender != node_.self() && node_.peers.at(sender).link != LinkState::Up) {
    node_.network.reconnect_now(sender);
  }
  if (!node_.members.admits({.node = sender,
                             .process = status.clock.origin,
                             .ring_id = status.ring_id,
                             .incarnation = status.state.incarnation,
                             .has_versions = !status.state.complete.empty()})) {
    return std::nullopt;
  }
  // If the sender's ring settings differ from this node's, the reply must name the datacenter that
  // now has the logs' leaders. A datacenter failover may explain the difference: the sender's
  // configuration file may name the new `ordering_datacenter`, while this node's file still has the
  // old one.
  const bool needs_ordering = status.rules_hash != node_.rules_hash;
  const bool is_outdated = status.is_outdated();
  // Process the status only if its sender is a member. A node that is not a member just needs the
  // reply, so that it can forward its clients' requests to the members.
  if (member != nullptr && sender != node_.self() &&
      (member->entry.member_state != MemberState::Left || !node_.members.list().exists())) {
    node_.peers.at(sender).has_connected = true;
    absorb(sender, std::move(status));
    if (node_.status_schedule.review(sender)) {
      on_peer_changed();
    }
  }
  return is_outdated ? std::nullopt : std::optional(compose(sender, needs_ordering));
}

Status StatusExchange::compose(NodeId receiver, bool adds_log) {
  node_.clock_watch.check();
  const LocalState& local = node_.state;
  NodeStatus status{
      .clock = node_.clock.next(),
      .unix_ms = node_.environment.unix_ms(),
      .rules_hash = node_.rules_hash,
      .ring_id = node_.members.list().version.ring_id,
      .members_hash = unsaved_lists_ == 0 ? node_.roster.hash() : saved_roster_hash_,
      .ring_hash = node_.layout().hash(),
      .condition = observer_.condition(),
      .is_store_ready = local.is_ready(),
      .is_stopping = avoids_leading(),
      .is_full = node_.state.is_full(),
      .records = node_.records.count(),
      .item_bytes_max = local.figures().item_bytes_max,
      .state = local.get(),
      .incarnations = node_.peers.incarnations_for(receiver),
      .store_format = format_number(local.opening().format),
      .protocol = kPeerProtocol,
      .flushes = {node_.applied_flushes.all().begin(), node_.applied_flushes.all().end()}};
  status.save_time_ms = static_cast<std::uint32_t>(
      node_.timeouts.reported_save_time(node_.environment.now()).count());
  status.state.epoch = local.epoch();
  status.state.ceiling = local.promised();
  status.state.phase = phases_.announced();
  if (local.is_withdrawn()) {
    // This node distrusts its store. Report that it has the full data of no range, so that its
    // peers neither read nor recover from it.
    status.state.complete = {};
  }
  const Peer* const peer = node_.peers.find(receiver);
  const bool is_heard = peer != nullptr && peer->status.has_value();
  const bool has_roster = is_heard && peer->status->members_hash == status.members_hash;
  if (!has_roster && status.state.phase >= Phase::Switched && !node_.members.list().exists()) {
    status.state.roster = node_.roster.entries();
  }
  if (is_heard) {
    status.integrity.emplace().doubt = local.doubt();
  }
  if (is_heard || adds_log) {
    status.log.emplace();
  }
  observer_.extend_status(receiver, status);
  node_.status_schedule.on_composed(receiver, status);
  return to_wire(std::move(status));
}

void StatusExchange::note_incompatible(NodeId sender, NodeStatus status,
                                       Compatibility compatibility) {
  Peer& peer = node_.peers.at(sender);
  if (compatibility == Compatibility::OtherRules && !status.log) {
    // Do not log yet that the peer's settings differ from this node's. The peer's next status will
    // include the state of its replicated logs, which shows whether the settings differ only
    // because a failover has changed the `ordering_datacenter`.
    return;
  }
  const bool is_reported = peer.status && peer.compatibility == compatibility &&
                           peer.status->rules_hash == status.rules_hash;
  if (!is_reported) {
    report_mismatch(node_, sender, compatibility);
  }
  peer.status = std::move(status);
  peer.compatibility = compatibility;
}

void StatusExchange::absorb(NodeId sender, NodeStatus status) {
  KVF_AUDIT(sender != node_.self() && node_.roster.find(sender) != nullptr);
  Peer& peer = node_.peers.at(sender);
  const std::optional<NodeStatus>& last = peer.status;
  // Ignore a status that is older than the last one from the same process. Requests and replies
  // travel on different connections, and may overtake each other.
  if (last.has_value() && last->clock.origin == status.clock.origin && last->clock > status.clock) {
    return;
  }
  if (!node_.status_schedule.is_sparse()) {
    on_peer_changed();
  }
  peer.store_format = status.store_format;
  const Compatibility compatibility =
      status.is_outdated() ? Compatibility::Outdated : observer_.absorb_status(sender, status);
  if (compatibility != Compatibility::Compatible) {
    note_incompatible(sender, std::move(status), compatibility);
    return;
  }
  node_.clock.observe(status.clock);
  node_.timeouts.on_reported_save_time(sender, base::Millis(status.save_time_ms),
                                       node_.environment.now());
  if (status.state.phase >= Phase::Switched && !status.state.is_solo) {
    phases_.enter(status.state.phase);
  }
  if (status.state.phase >= Phase::Switched && !status.state.roster.empty() &&
      status.members_hash != node_.roster.hash() && !node_.members.list().exists()) {
    const bool had_left = node_.roster.has_left();
    merge_roster(status.state.roster);
    is_departure_known_ = is_departure_known_ || (!had_left && node_.roster.has_left());
  }
  if (status.members_hash != node_.roster.hash() &&
      !(last && last->members_hash == status.members_hash)) {
    node_.members.ask_again(sender);
    node_.announce();
  }
  node_.peers.set_item_bytes_max(sender, status.item_bytes_max);
  if (node_.peers.take_incarnations(sender, status)) {
    // The status has revealed a member's new incarnation (a stamp that is renewed when a store may
    // have lost data). That member announces it to all others itself, so in a large ring this node
    // sends no extra statuses to pass it on.
    if (node_.status_schedule.is_sparse()) {
      node_.wake();
    } else {
      node_.announce();
    }
  }
  if (status.integrity) {
    node_.members.on_mark(sender, status.integrity->mark);
  }
  status.state.roster = std::vector<RosterEntry>();
  peer.heard_at = node_.environment.now();
  peer.last_synced = status.state.synced;
  if (status.log && status.log->databases.count != 0) {
    peer.databases = status.log->databases;
  }
  peer.status = std::move(status);
  peer.compatibility = compatibility;
  check_own_incarnation();
  node_.state.review(sender, *peer.status);
  learn_flushes(node_, *peer.status);
  if (node_.state.must_repeat_flush(*peer.status)) {
    node_.messenger.call(sender, Flush{.epoch = node_.state.epoch()}, [](const FlushReply*) {});
  }
}

void StatusExchange::check_own_incarnation() {
  const Stamp& own = node_.state.get().incarnation;
  if (!node_.state.is_ready()) {
    return;
  }
  const ListedMember* const listed = node_.members.list().find(node_.self());
  const Stamp latest = std::max(node_.peers.incarnation(node_.self()),
                                listed == nullptr ? Stamp() : listed->incarnation);
  // A node's incarnation is a stamp that is renewed whenever its store is replaced or may have lost
  // data. If the members know a later incarnation of this node than its own, another store has
  // served under its name, so this node must recover its data from the other replicas. A process
  // whose host has been replaced for good does not recover, because it would take a still later
  // incarnation, and so supersede the host that has replaced it.
  if (latest > own && node_.members.role() == members::Role::Member) {
    node_.clock.observe(latest);
    node_.state.lose_data(node_.state.get().complete.empty()
                              ? ""
                              : "another store has taken this node's place in the meantime");
  }
  node_.peers.learn({node_.self(), own, node_.state.opening().is_volatile});
}

void StatusExchange::review_peers() {
  check_own_incarnation();
  for (const auto& [id, peer] : node_.peers.all()) {
    if (peer.status.has_value() && peer.compatibility == Compatibility::Compatible) {
      node_.state.review(id, *peer.status);
    }
  }
}

void StatusExchange::step() {
  if (addressed_ != node_.members.directory()) {
    review_addresses();
  }
  has_checked_clock_ = has_checked_clock_ || node_.is_overdue() || !node_.peers.is_settling();
  if (has_checked_clock_) {
    std::vector<std::int64_t> bases;
    for (const auto& [id, peer] : node_.peers.all()) {
      if (peer.clock_base_ms.has_value()) {
        bases.push_back(*peer.clock_base_ms);
      }
    }
    node_.clock.check(std::move(bases));
  }
  phases_.advance();
  // A ring with a list of members saves its marks and doubts, which need storage format 4.
  if (!node_.state.get().trace && node_.state.is_ready() && node_.members.list().exists()) {
    node_.state.edit().trace.emplace();
  }
  step_arrival();
  step_departure();
  phases_.end_start();
}

/// Lets a restarted node lead the updates of keys (by per-key Paxos) only once all peers have
/// connected to it, or after kStartingTimeMax. A peer that has not connected still sends its
/// updates to the replica that led while this node was down, and two leaders of one key can leave
/// an update's outcome unknown.
void StatusExchange::step_arrival() {
  const auto is_awaited = [this](NodeId id) {
    const Peer& peer = node_.peers.at(id);
    return !peer.has_connected && (peer.link == LinkState::Untried || peer.link == LinkState::Up);
  };
  if (is_arriving_ &&
      (node_.is_overdue() || std::ranges::none_of(node_.roster.others(), is_awaited))) {
    is_arriving_ = false;
    node_.announce();
  }
}

/// Reports that this node has left only once all members know that. A member that did not know
/// would keep waiting for the stopped node, and could never purge a tombstone.
void StatusExchange::step_departure() {
  const auto knows = [this](NodeId id) {
    const NodeStatus* const status = node_.peers.status(id);
    return status != nullptr && status->members_hash == node_.roster.hash();
  };
  if (!node_.roster.has_left() || !node_.members.is_listed()) {
    is_departure_known_ = false;
  } else if (!is_departure_known_ && std::ranges::all_of(node_.roster.others(), knows)) {
    is_departure_known_ = true;
    node_.log(base::LogLevel::Notice, "this node has left the ring, and can be stopped");
  }
}

bool StatusExchange::avoids_leading() const noexcept {
  return node_.is_stopping || is_arriving_ || node_.state.doubt().awaits_refill();
}

void StatusExchange::set_stopping(bool is_stopping) {
  node_.is_stopping = is_stopping;
  node_.wake();
  node_.status_schedule.exchange_all();
}

bool StatusExchange::has_announced_drain() const {
  return std::ranges::all_of(node_.peers.all(), [this](const auto& entry) {
    return entry.second.knows_of_drain || !node_.peers.is_responsive(entry.first);
  });
}

}  // namespace kvferry::convergence
