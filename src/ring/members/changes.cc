#include "ring/members/changes.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::members {
namespace {

/// Each member delays its proposal of a new member list by up to this many heartbeat intervals, in
/// the order of the members' ids. All members discover the same new nodes, so their Paxos proposals
/// would otherwise collide.
constexpr std::ptrdiff_t kStaggerStepsMax = 8;
/// A node that has accepted a proposed member list waits this many status intervals for the
/// decision, before it runs a Paxos round of its own.
constexpr int kIntervalsPerDecision = 2;

/// Returns the address of the member that `change` would replace or remove, or an empty string.
std::string holder_of(const MemberList& list, const Change& change) {
  const ListedMember* const listed = list.find_present(id_of(change.entry));
  const bool displaces = change.kind == Change::Kind::Add || change.kind == Change::Kind::Remove;
  return listed != nullptr && displaces ? listed->address : std::string();
}

bool has_never_been_member(const Hello& hello) {
  return hello.held_address.empty() && hello.trace && !hello.trace->has_data;
}

}  // namespace

base::Result<void> Changes::request(const Change& change) {
  if (context_.list().exists()) {
    if (is_applied(context_.list(), change)) {
      requests_.erase(id_of(change.entry));
      return {};
    }
    if (const std::string cause = obstacle_of_ring(change); !cause.empty()) {
      return base::Error(base::ErrorCode::InvalidInput, cause);
    }
  }
  requests_[id_of(change.entry)] = {
      change, holder_of(context_.list(), change),
      context_.environment.now() + (context_.settings.status_interval * kRequestIntervalsMax)};
  return {};
}

bool Changes::is_reachable(NodeId id) const {
  const Contact* const contact = contacts_.find(id);
  return id == context_.self ||
         (contact != nullptr && contact->is_answered() && contact->is_trusted());
}

std::vector<Change> Changes::find_discovered() const {
  std::vector<Change> changes;
  for (const auto& [id, node] : context_.discovered) {
    const ListedMember* const listed = context_.list().find(id);
    const Contact* const member = contacts_.find(id);
    // Outdated seeds that still name a departed or replaced host must not bring that host back.
    const bool has_left = listed != nullptr && listed->has_left();
    const bool was_replaced = listed != nullptr && !node.is_news &&
                              std::ranges::count(listed->former_addresses, node.address) != 0;
    const bool is_in_use = (listed != nullptr && listed->address == node.address) ||
                           (member != nullptr && member->address == node.address);
    if (!has_left && !was_replaced && !is_in_use) {
      const Contact* const host = contacts_.find_at(id, node.address);
      const Hello* const answer = host == nullptr ? nullptr : host->present_answer();
      changes.push_back({.kind = Change::Kind::Add,
                         .entry = node.entry,
                         .address = node.address,
                         .brings_store = listed != nullptr && answer != nullptr &&
                                         answer->held_address == listed->address});
    }
  }
  return changes;
}

/// Returns a change that updates a member's address in the member list, if both discovery and the
/// member's own configuration give the same new address. If only discovery reports the address, it
/// is merely this node's route to the member, as through NAT, and the list stays unchanged.
std::optional<Change> Changes::find_move() const {
  for (const auto& [id, node] : context_.discovered) {
    const ListedMember* const listed = context_.list().find_present(id);
    if (listed == nullptr || listed->address == node.address || !is_reachable(id)) {
      continue;
    }
    const Contact& contact = *contacts_.find(id);
    if (contact.address == node.address && contact.answer() != nullptr &&
        contact.answer()->address == node.address) {
      return Change{.kind = Change::Kind::Move, .entry = node.entry, .address = node.address};
    }
  }
  return std::nullopt;
}

/// Returns why the host that `change` adds cannot become a member yet, or an empty string. A new
/// member counts in quorums at once, so the host must have answered under its name, belong to this
/// ring and be able to serve. Otherwise a mistyped seed could cost the ring its majority.
std::string Changes::obstacle_of_newcomer(const Change& change) const {
  const NodeId id = id_of(change.entry);
  const Contact* const contact = contacts_.find_at(id, change.address);
  if (contact != nullptr && contact->link() == LinkState::Incapable) {
    return "it does not have convergence: on";
  }
  if (contact == nullptr || !contact->is_answered()) {
    return context_.settings.has(Safeguard::ProposedMustAnswer)
               ? "it does not answer; start it, or correct its seed"
               : "";
  }
  if (contact->has_refused()) {
    return "it " + std::string(kOutdatedText);
  }
  const Hello* const answer = contact->present_answer();
  if (answer == nullptr) {
    return context_.settings.has(Safeguard::ProposedMustAnswer)
               ? "the node at that address is " + name_of(contact->answer()->entry) +
                     "; correct the seed"
               : "";
  }
  // The new host must already report this ring's id. That shows that the host's own seeds name this
  // ring, and that its store holds no other ring's data.
  if (answer->ring_id() != context_.ring_id() || answer->role == Role::Foreign) {
    return "it has not joined this ring; give it an empty store, and seeds that name the members";
  }
  // Only an operator, and not discovery, may make a replaced host a member again, because that
  // host's data is outdated.
  if (answer->role == Role::Replaced && !change.is_commanded && !answer->held_address.empty()) {
    return "it was replaced; stop it, or run `kvferry ring join` on it";
  }
  return is_replacement(context_.list(), change) ? obstacle_of_successor(change, *answer)
                                                 : obstacle_of_further_member(change, *answer);
}

/// A node's name is its datacenter, rack and token. Returns the existing member whose host `change`
/// would add a second time under a new name, or null. If the host joined under the new name, the
/// existing member could never answer again, but would still count in every quorum.
const ListedMember* Changes::find_renamed_member(const Change& change, const Hello& answer) const {
  const MemberList& list = context_.list();
  if (const ListedMember* const listed = find_member_at(list, change.address)) {
    return listed;
  }
  // Compare process ids too, because two spellings of an address may lead to the same process.
  for (const auto& [link, contact] : contacts_.all()) {
    const bool is_same_process = contact.is_answered() && contact.process() == answer.process();
    if (is_same_process && link == contact.node && list.find_present(link) != nullptr) {
      return list.find_present(link);
    }
  }
  // If a member's host has both a new name and a new address, only its store identifies it, because
  // the store records the member's former address. This check is skipped if an operator has
  // requested the addition, because the store may be a clone, and the original member may still
  // run.
  return answer.profile && !change.is_commanded
             ? find_member_at(list, answer.profile->store_held_at)
             : nullptr;
}

std::string Changes::obstacle_of_further_member(const Change& change, const Hello& answer) const {
  if (const ListedMember* const member = find_renamed_member(change, answer)) {
    return "it has the address or the store of the member " + name_of(member->entry) +
           "; correct the datacenter, rack and tokens in its file, or remove that member first";
  }
  if (answer.has_flag(kLacksRoomFlag) && !change.is_forced) {
    return "its store has no room for its keys; give it more";
  }
  if (answer.can_join) {
    return context_.host.delay_of_addition(change);
  }
  const std::string settings =
      name_differences(context_.facts.profile, answer.profile ? &*answer.profile : nullptr);
  if (!answer.profile) {
    return "it cannot use its store, or has another " + settings + "; see its status";
  }
  return settings.empty() ? "it cannot use its store, or reaches no member; see its status"
                          : "it has another " + settings + "; correct its file, and restart it";
}

std::string Changes::obstacle_of_successor(const Change& change, const Hello& answer) const {
  const NodeId id = id_of(change.entry);
  const Contact* const member = contacts_.find(id);
  const Hello* const holder = member == nullptr ? nullptr : member->present_answer();
  const bool is_untried = member == nullptr || member->is_pending();
  // The host that now answers at the member's address may itself be a recent replacement, which has
  // not yet received the member list that admits it. Do not replace it in turn.
  const bool is_learning = holder != nullptr && holder->role == Role::Unconfirmed &&
                           holder->ring_id() == context_.ring_id() &&
                           holder->list.version < context_.list().version;
  // The proposed replacement may be the member itself, restarted with its store at a new address.
  // If discovery reports that address, this node is about to reach the member there, so no
  // replacement is needed. Otherwise only the replacement can bring the member back.
  const bool has_moved = answer.held_address == context_.list().find(id)->address &&
                         context_.discovered_address(id) == change.address;
  return is_untried || is_learning || has_moved
             ? "this node is looking for the member; wait a moment"
             : "";
}

std::string Changes::obstacle_of_ring(const Change& change) const {
  const MemberList& list = context_.list();
  // Refuse to replace a member that still runs, because that member may hold acknowledged writes
  // that its empty replacement would lack.
  if (is_replacement(list, change) && is_reachable(id_of(change.entry))) {
    return "the member " + name_of(change.entry) + " still runs at " +
           list.find(id_of(change.entry))->address + "; stop it first, or correct the seed";
  }
  if (const base::Result<void> checked = context_.host.check(change); !checked) {
    return checked.error().text();
  }
  if (change.is_forced || has_quorum(context_, successor({&change, 1})) ||
      !context_.settings.has(Safeguard::ListMajority)) {
    return {};
  }
  std::string text = "this node reaches no majority of the members; bring them back";
  if (change.kind == Change::Kind::Add || change.kind == Change::Kind::Remove) {
    text += std::string(", or if they are lost for good, use `kvferry ring ") +
            (change.kind == Change::Kind::Add ? "add" : "remove") +
            " --force`, which can lose the writes that only they have";
  }
  return text;
}

std::string Changes::obstacle(const Change& change) const {
  std::string cause = change.kind == Change::Kind::Add ? obstacle_of_newcomer(change) : "";
  if (!cause.empty() || !context_.list().exists() || is_applied(context_.list(), change)) {
    return cause;
  }
  return obstacle_of_ring(change);
}

bool Changes::awaits_copy(const Change& change) const {
  const Contact* const contact = contacts_.find_at(id_of(change.entry), change.address);
  const Hello* const answer = contact == nullptr ? nullptr : contact->present_answer();
  return change.kind == Change::Kind::Add && !change.is_forced && answer != nullptr &&
         answer->has_flag(kCopiesEarlyFlag);
}

std::string_view Changes::awaited_work(const Change& change) const {
  if (!obstacle(change).empty()) {
    return {};
  }
  if (awaits_copy(change)) {
    return "copies its keys, and then becomes a member";
  }
  // While a large client request occupies the stores, the members cannot save their votes on the
  // change, so the change waits.
  return context_.host.is_ring_busy() ? "becomes a member after a large request has ended" : "";
}

/// Whether `changes` has a replacement host for every member that votes on the member list and does
/// not respond. If so, discovered hosts may replace even a majority of the members without an
/// operator, as when all pods of a cache get new addresses. Host::check() forbids that in a ring
/// that promises durability.
bool Changes::leaves_no_voter_out(const std::vector<Change>& changes) const {
  return std::ranges::all_of(voters_of(context_), [&](NodeId id) {
    return context_.host.is_responsive(id) ||
           (!is_reachable(id) && std::ranges::any_of(changes, [id](const Change& change) {
             return id_of(change.entry) == id;
           }));
  });
}

MemberList Changes::successor(std::span<const Change> changes) const {
  const MemberList& list = context_.list();
  MemberList next = apply(list, changes, context_.host.next_stamp(list.version.stamp));
  // For a node that has never been a member, record its present incarnation (a stamp that it renews
  // after a loss of data) in the list. As long as the node's incarnation equals the recorded one,
  // it has forgotten no vote since it joined.
  for (ListedMember& member : next.members) {
    const Contact* const contact =
        list.find(member.id) == nullptr ? contacts_.find_at(member.id, member.address) : nullptr;
    const Hello* const answer = contact == nullptr ? nullptr : contact->present_answer();
    if (answer != nullptr && has_never_been_member(*answer)) {
      member.incarnation = answer->incarnation;
    }
  }
  // After an operator has forced a failover away from a datacenter, the members there may still be
  // alive, and decide member lists of their own. Lists are compared by `forced` first, so raising
  // it makes this list win over theirs.
  const auto is_abandoned = [this](const ListedMember& member) {
    return !member.has_left() && context_.host.is_abandoned(member.entry.datacenter);
  };
  next.version.forced += std::ranges::any_of(list.members, is_abandoned) ? 1U : 0U;
  return next;
}

bool Changes::can_make_first_list() const {
  if (context_.list().exists() || context_.role != Role::Member) {
    return false;
  }
  if (contacts_.dialed().empty()) {
    return false;  // The list needs an address at which some peer has reached this node.
  }
  // A node that is alone may be a gossip seed that has yet to meet its ring, so it normally does
  // not propose the ring's first member list. It does so only if an operator has requested a
  // membership change, or if it has accepted a Paxos proposal for that list. The node cannot admit
  // new members until that proposal is decided.
  const std::vector<NodeId> voters = voters_of(context_);
  const bool must_decide = !requests_.empty() || context_.state.accepted.exists();
  const bool is_ring =
      voters.size() > 1 ? !context_.facts.is_solo : voters.size() == 1 && must_decide;
  // Every member must vote on the first list. A member that had not voted would lack the new ring
  // id, and would conclude that its store belongs to another ring.
  const auto takes_part = [this](NodeId id) { return id == context_.self || is_reachable(id); };
  return is_ring && std::ranges::all_of(voters, takes_part) && context_.host.do_all_agree();
}

MemberList Changes::first_list() const {
  const RingId id = context_.state.ring_id();
  MemberList list{.version = {.ring_id = id != 0 ? id : context_.environment.random() | 1U,
                              .generation = 1,
                              .stamp = context_.host.next_stamp({})}};
  for (RosterEntry& entry : context_.host.roster()) {
    ListedMember& member = list.members.emplace_back();
    member.id = id_of(entry);
    member.entry = std::move(entry);
    member.incarnation = context_.host.incarnation_of(member.id);
    if (member.id == context_.self) {
      // List this node under an address that some peer has connected to, because only such an
      // address is known to lead to this node.
      const bool is_own_known = contacts_.was_dialed_at(context_.own_address);
      member.address = is_own_known ? context_.own_address : contacts_.dialed().front();
    } else if (!member.has_left()) {
      member.address = contacts_.find(member.id)->address;
    }
  }
  return list;
}

bool Changes::is_due(bool is_commanded) {
  const base::SteadyTime now = context_.environment.now();
  if (!due_at_) {
    const auto before = std::ranges::count_if(voters_of(context_), [this](NodeId id) {
      return id < context_.self && context_.host.is_responsive(id);
    });
    const base::Millis delay = context_.settings.log.heartbeat_interval *
                               (is_commanded ? 0 : std::min(before, kStaggerStepsMax));
    due_at_ = now + delay;
    context_.host.wake_after(delay);
  }
  return now >= *due_at_;
}

void Changes::expire_requests() {
  const MemberList& list = context_.list();
  std::erase_if(requests_, [&](const auto& one) {
    // Drop a request if the member's address has changed since the request was made, because the
    // operator did not mean to replace or remove the new host.
    const Request& request = one.second;
    const bool has_new_holder = request.holder != holder_of(list, request.change);
    return (list.exists() && (is_applied(list, request.change) || has_new_holder)) ||
           context_.environment.now() >= request.deadline;
  });
  for (auto& [id, request] : requests_) {
    if (list.exists() && context_.role == Role::Member && !awaited_work(request.change).empty()) {
      request.deadline =
          context_.environment.now() + (context_.settings.status_interval * kRequestIntervalsMax);
    }
  }
}

void Changes::step() {
  expire_requests();
  const MemberList& list = context_.list();
  // Only a member proposes changes, because any other node may have an outdated view of the ring.
  if (proposer_.is_running() || context_.role != Role::Member || !context_.facts.is_store_ready) {
    return;
  }
  if (!list.exists()) {
    if (!can_make_first_list()) {
      due_at_.reset();
    } else if (is_due(false)) {
      propose(first_list());
    }
    return;
  }
  for (const auto& [id, request] : requests_) {
    const Change& change = request.change;
    if (obstacle(change).empty() && !awaits_copy(change)) {
      start({change}, change.is_forced || !context_.settings.has(Safeguard::ListMajority));
      return;
    }
  }
  std::vector<Change> changes = find_discovered();
  std::erase_if(changes, [&](const Change& change) {
    const bool holder_runs = is_replacement(list, change) && is_reachable(id_of(change.entry));
    return !obstacle_of_newcomer(change).empty() || !context_.host.check(change) || holder_runs ||
           awaits_copy(change);
  });
  const auto replaces = [&](const Change& change) { return is_replacement(list, change); };
  if (std::ranges::any_of(changes, replaces)) {
    // If some changes replace a member's host, propose only those. Replacements may be decided
    // without a majority, whereas adding a member always needs one, so additions wait for the next
    // member list.
    std::erase_if(changes, std::not_fn(replaces));
  } else {
    // Add one member at a time. Otherwise all replicas of some range of keys could be new nodes
    // without its data, and that range could not be served.
    changes.resize(std::min<std::size_t>(changes.size(), 1));
    if (const std::optional<Change> move = find_move()) {
      changes.push_back(*move);
    }
  }
  // This node may have accepted a Paxos proposal for a member list whose proposer has crashed,
  // possibly after a majority had accepted it. A Paxos round that proposes no change then either
  // completes that decision or discards the proposal.
  const bool is_undecided = context_.state.accepted.exists() &&
                            context_.environment.now() - acceptor_.asked_at() >=
                                context_.settings.status_interval * kIntervalsPerDecision;
  if (changes.empty() && !is_undecided) {
    due_at_.reset();
    return;
  }
  start(changes, !changes.empty() && leaves_no_voter_out(changes));
}

void Changes::start(const std::vector<Change>& changes, bool may_force) {
  MemberList next = successor(changes);
  const bool is_possible = has_quorum(context_, next);
  if ((!is_possible && !may_force) || !is_due(!changes.empty() && changes.front().is_commanded)) {
    return;
  }
  if (is_possible) {
    propose(std::move(next));
    return;
  }
  KVF_CHECK(may_force && !changes.empty());
  context_.environment.log(base::LogLevel::Warning,
                           "the list of members is changed without a majority; writes that only "
                           "the unreachable members have may be lost",
                           {{"node", name_of(changes.front().entry)}});
  due_at_.reset();
  // The unreachable members may decide a member list of their own. Lists are compared by `forced`
  // first, so raising it makes this list win.
  ++next.version.forced;
  on_decided_(next);
}

void Changes::propose(MemberList next) {
  proposer_.propose(std::move(next), [this](const MemberList* decided) {
    if (decided != nullptr) {
      due_at_.reset();
      on_decided_(*decided);
      return;
    }
    // The next attempt waits for a random time, because competing Paxos proposers keep invalidating
    // each other's ballots until one of them pauses long enough.
    const auto span = static_cast<std::uint64_t>(context_.settings.log.election_timeout.count());
    const base::Millis delay(1 + static_cast<std::int64_t>(context_.environment.random() % span));
    due_at_ = context_.environment.now() + delay;
    context_.host.wake_after(delay);
  });
}

}  // namespace kvferry::convergence::members
