#include "ring/members/traces.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string_view>
#include <tuple>
#include <utility>

namespace kvferry::convergence::members {
namespace {

/// When the members' stores have diverged, an operator can choose to keep this node's data. The
/// node announces that choice for this many status intervals, so that the announcement also reaches
/// members that have not answered yet.
constexpr int kChoiceIntervalsMax = 10;
constexpr std::size_t kRacksForDisputesMin = 3;
/// The operator's notice about conflicting store histories names at most this many members of the
/// other side.
constexpr std::size_t kNamedMembersMax = 4;

const HelloTrace& trace_of(const Hello& hello) {
  static const HelloTrace kNone;
  return hello.trace ? *hello.trace : kNone;
}

/// Whether a node whose last known datacenter failover is `other` would discard its replicated logs
/// on learning of the failover `one`. It would if `one` is later and was forced. It also would if
/// it has missed a failover between the two, because the missed one may have been forced.
bool has_overriding_failover(const Decisions& one, const Decisions& other) {
  const bool is_later =
      std::tie(one.failovers, one.failover_stamp) > std::tie(other.failovers, other.failover_stamp);
  return is_later && (one.is_failover_forced || one.failovers > other.failovers + 1);
}

/// Whether the sender of `hello` knows of a newer member list, a later FLUSHALL or FLUSHDB, or a
/// later datacenter failover that may have been forced, compared with a node that has the member
/// list `list` and the failover and flush in `decisions`. A flush counts only if the sender has
/// data. The ring's very first member list never counts as newer: every member has voted on it, and
/// if two proposers have each decided a first list, every node must be free to adopt the one with
/// the higher version.
bool is_ahead_of(const Hello& hello, const ListVersion& list, const Decisions& decisions) {
  const HelloTrace& trace = trace_of(hello);
  const ListVersion& theirs = hello.list.version;
  const bool is_first_list = theirs.generation == 1 && theirs.forced == 0;
  return (theirs > list && !is_first_list) || has_overriding_failover(trace.decisions, decisions) ||
         (trace.has_data && trace.decisions.epoch > decisions.epoch);
}

bool is_ahead_of(const Hello& hello, const Hello& other) {
  return is_ahead_of(hello, other.list.version, trace_of(other).decisions);
}

/// Returns the Hello (handshake message) that the node at `contact` has sent on its present
/// connection, so that it can be compared with another node's `hello`. Returns null if the two
/// nodes are the same or belong to different rings, or if the node at `contact` is shut out of the
/// ring.
const Hello* find_comparable_answer(const Contact& contact, const Hello& hello) {
  const Hello* const other = contact.present_answer();
  const bool is_comparable = other != nullptr && other->trace && !other->is_excluded() &&
                             other->ring_id() == hello.ring_id();
  return is_comparable && contact.node != id_of(hello.entry) ? other : nullptr;
}

}  // namespace

void Traces::on_store_opened(const NodeState* stored, bool is_intact) {
  if (marks_.on_store_opened(stored, is_intact)) {
    is_rolled_back_ = false;
  }
}

/// A node's supporters are the members that find no conflict between their own store and that
/// node's store. Returns whether this node's supporters and the peer's (listed in `theirs`) are
/// each a majority, and have a member in common. Two majorities can be disjoint only if the two
/// nodes have different member lists. Supporters are compared by process id instead of node id,
/// because a member's support may come from a process that has since ended.
bool Traces::shares_majority(const HelloTrace& theirs) const {
  const auto is_shared = [&theirs](const auto& supporter) {
    return std::ranges::count(theirs.supporters, supporter.second) != 0;
  };
  return std::min(supporters_.size(), theirs.supporters.size()) >=
             std::max(majority_, theirs.majority) &&
         std::ranges::any_of(supporters_, is_shared);
}

PeerFacts Traces::describe(const Hello& hello) const {
  const HelloTrace& trace = trace_of(hello);
  const MemberList& list = context_.list();
  const Mark seen = marks_.seen_of(hello);
  const bool is_for_self = hello.receiver == context_.self;
  PeerFacts peer{
      .is_comparable = hello.trace && marks_.process() != 0 && list.exists() &&
                       hello.ring_id() == context_.ring_id() &&
                       context_.settings.has(Safeguard::StoreMarks),
      .own = {.finding = find_mark(trace.seen.stamp, marks_.process(), marks_.earlier()),
              .owes_mark = is_for_self && marks_.owes(trace.seen)},
      .theirs = {.finding = find_mark(seen.stamp, hello.process(), trace.earlier),
                 .owes_mark = trace.is_intact && seen.incarnation >= hello.incarnation},
      .has_data = trace.has_data,
      .reaches_back = !trace.earlier.empty() && seen.stamp >= trace.earlier.front(),
      .has_new_force = hello.list.version.forced > list.version.forced ||
                       has_overriding_failover(trace.decisions, context_.facts.decisions),
      .has_other_list = hello.list.version != list.version,
      .reports_dispute = trace.has_evidence && is_for_self,
      .shares_majority = shares_majority(trace),
      .outvotes = trace.supporters.size() >= trace.majority && trace.majority > supporters_.size()};
  // Counting the racks is slow in a large ring. The count matters only if this node's store or the
  // peer's may be a clone or a restored snapshot.
  if (peer.own.misses_mark() || peer.theirs.misses_mark() || peer.has_new_force) {
    peer.has_three_racks = has_three_racks();
  }
  return peer;
}

OwnFacts Traces::own_facts() const {
  return {.majority = majority_,
          .is_accepted = is_accepted_,
          .refuses_lone_force = refuses_lone_force_};
}

bool Traces::is_witness(const Hello& other, const Hello& hello) const {
  // A node without data may have copied its member list, last flush and last failover from a peer,
  // so the senders of `other` and `hello` normally count as independent sources only if both have
  // data. The exception is that the store of the sender of `other` is known to be no clone: a store
  // records a timestamp whenever it saves its node's state, and that store contains the last such
  // timestamp that its node has announced to this node.
  return !is_ahead_of(hello, other) && !refuses(other) &&
         (describe(other).theirs.finding == Finding::Has ||
          (trace_of(hello).has_data && trace_of(other).has_data));
}

DecisionVerdict Traces::judge_decisions_of(const Hello& hello) const {
  const bool is_of_this_ring = context_.ring_id() == 0 || hello.ring_id() == context_.ring_id();
  if (!hello.trace || !hello.list.exists() || !is_of_this_ring ||
      !is_ahead_of(hello, context_.list().version, context_.facts.decisions) ||
      !context_.settings.has(Safeguard::StoreMarks)) {
    return DecisionVerdict::Follow;
  }
  DecisionFacts facts{.is_original = hello.trace->has_data && hello.trace->earlier.empty(),
                      .has_own_vote = context_.state.accepted.version == hello.list.version,
                      .has_shown_mark = describe(hello).theirs.finding == Finding::Has,
                      .has_own_data = context_.facts.has_data,
                      .awaits_answers = !context_.facts.is_overdue && awaits_answers()};
  for (const auto& [link, contact] : contacts_.all()) {
    if (const Hello* const other = find_comparable_answer(contact, hello)) {
      facts.has_witness = facts.has_witness || is_witness(*other, hello);
      const bool objects = link == contact.node && trace_of(*other).has_data &&
                           is_ahead_of(hello, *other) && !(facts.has_own_data && refuses(*other));
      facts.objectors += objects ? 1U : 0U;
    }
  }
  return judge_decision(facts, own_facts());
}

bool Traces::awaits_answers() const {
  return std::ranges::any_of(contacts_.all(), [](const auto& one) {
    return one.first == one.second.node && one.second.is_pending();
  });
}

std::optional<bool> Traces::is_last_seen_store() const {
  bool is_seen = false;
  for (const auto& [link, contact] : contacts_.all()) {
    const Stamp mark =
        contact.answer() == nullptr ? Stamp() : trace_of(*contact.answer()).seen.stamp;
    if (marks_.misses(mark)) {
      return false;
    }
    is_seen = is_seen || !mark.is_zero();
  }
  return is_seen ? std::optional(true) : std::nullopt;
}

bool Traces::knows_of_outvoted_member() const {
  return std::ranges::any_of(find_hellos(), &Hello::is_outvoted);
}

bool Traces::has_three_racks() const {
  std::map<std::string_view, std::set<std::string_view>> racks;
  return std::ranges::any_of(context_.list().members, [&racks](const ListedMember& member) {
    std::set<std::string_view>& known = racks[member.entry.datacenter];
    if (!member.has_left()) {
      known.insert(member.entry.rack);
    }
    return known.size() >= kRacksForDisputesMin;
  });
}

void Traces::on_hello(const Hello& hello) {
  is_rolled_back_ = is_rolled_back_ || proves_rollback(describe(hello), own_facts());
}

/// Returns the Hello (handshake message) with which each member has answered on its present
/// connection. The result also has the Hellos of non-members that have connected to this node and
/// report that its store conflicts with theirs. They matter because this node's store may be a
/// clone, on which an operator has removed those nodes from the member list, for example to
/// rehearse disaster recovery.
std::vector<const Hello*> Traces::find_hellos() const {
  std::vector<const Hello*> hellos;
  for (const auto& [link, contact] : contacts_.all()) {
    const Hello* const answer = link == contact.node ? contact.present_answer() : nullptr;
    if (answer != nullptr && answer->ring_id() == context_.ring_id()) {
      hellos.push_back(answer);
    }
  }
  for (const Caller& caller : contacts_.callers()) {
    if (trace_of(caller.hello).has_evidence &&
        context_.list().find_present(id_of(caller.hello.entry)) == nullptr) {
      hellos.push_back(&caller.hello);
    }
  }
  return hellos;
}

std::vector<PeerFacts> Traces::describe(const std::vector<const Hello*>& hellos) const {
  std::vector<PeerFacts> peers;
  peers.reserve(hellos.size());
  for (const Hello* const hello : hellos) {
    peers.push_back(describe(*hello));
  }
  return peers;
}

/// Fills `supporters_` with the members that find no conflict between their store and this node's
/// store. A member without data is left out, because it conflicts with no store, and so would count
/// for both sides of a conflict.
void Traces::count_supporters(const std::vector<const Hello*>& hellos) {
  supporters_ = {{context_.self, marks_.process()}};
  for (const Hello* const hello : hellos) {
    const bool has_compared = hello->seen_process == marks_.process();
    if (trace_of(*hello).has_data && has_compared && judge(*hello) == PeerVerdict::Admit) {
      supporters_[id_of(hello->entry)] = hello->process();
    }
  }
}

/// Decides whether to refuse a member list or datacenter failover that an operator has forced, but
/// that only one peer reports. The operator may have forced it on a clone of that peer's store.
/// This node refuses it if the members whose stores agree with this node's form a majority without
/// that peer, and also while some members have yet to answer. Once there has been such a majority,
/// the refusal lasts even while one of its members restarts.
void Traces::review_forces(const std::vector<const Hello*>& hellos) {
  refuses_lone_force_ =
      has_lone_force(describe(hellos)) && context_.settings.has(Safeguard::LoneForce);
  count_supporters(hellos);
  has_outvoted_force_ =
      refuses_lone_force_ && (has_outvoted_force_ || supporters_.size() >= majority_);
  if (refuses_lone_force_ && !has_outvoted_force_ && !awaits_answers()) {
    refuses_lone_force_ = false;
    count_supporters(hellos);
  }
}

bool Traces::needs_review(const Hello& hello) const {
  const PeerFacts peer = describe(hello);
  return !rivals_.empty() || hello.is_outvoted() ||
         judge_peer(peer, own_facts()) != PeerVerdict::Admit || is_unproven_force(peer);
}

void Traces::review() {
  const auto members = std::ranges::count(context_.list().members, false, &ListedMember::has_left);
  majority_ = static_cast<std::uint32_t>(members / 2) + 1;
  const std::vector<const Hello*> hellos = find_hellos();
  review_forces(hellos);
  const std::vector<PeerFacts> peers = describe(hellos);
  rivals_.clear();
  for (std::size_t i = 0; i < peers.size(); ++i) {
    if (judge_peer(peers[i], own_facts()) == PeerVerdict::Refuse) {
      rivals_.insert(id_of(hellos[i]->entry));
    }
  }
  if (context_.environment.now() >= chosen_until_) {
    chosen_until_.reset();
  }
  const OwnVerdict verdict = judge_own_store(peers, own_facts());
  is_outvoted_ = verdict.is_outvoted && !chosen_until_;
  is_rolled_back_ = is_rolled_back_ || verdict.must_recover;

  const bool has_majority = supporters_.size() >= majority_;
  // A store records a timestamp (a mark) whenever it saves its node's state, and the peers remember
  // the last mark. A store that claims to be intact but lacks that mark is taken for a clone or an
  // old snapshot. So after recovering from a loss of data, this node claims to be intact again only
  // once no peer reports a mark that its store lacks. The node cannot just ignore the marks that
  // are tagged with a lower incarnation (a stamp that is renewed after each loss), because its new
  // incarnation may be lower than the lost one.
  const auto has_old_mark = [](const PeerFacts& peer) { return peer.own.misses_mark(); };
  if (!marks_.is_intact() && context_.facts.has_data && has_majority &&
      std::ranges::none_of(peers, has_old_mark)) {
    marks_.on_recovered();
  }
  is_accepted_ = is_accepted_ || (context_.list().exists() && marks_.process() != 0 &&
                                  !awaits_answers() && has_majority);
}

void Traces::extend(Hello& hello, NodeId receiver, const Hello* theirs) const {
  const LocalFacts& facts = context_.facts;
  HelloTrace& trace = hello.trace.emplace(HelloTrace{.has_data = facts.has_data,
                                                     .is_intact = marks_.is_intact(),
                                                     .is_outvoted = is_outvoted_,
                                                     .earlier = marks_.earlier(),
                                                     .decisions = facts.decisions});
  // A store records a timestamp (a mark) whenever it saves its node's state. Tell the receiver the
  // last of its marks that this node has seen, so that it can check whether its store still has
  // that mark. Do so even if the receiver has not opened its store yet, because it needs the mark
  // as soon as the store opens.
  const bool knows_host = theirs != nullptr && !theirs->held_address.empty();
  const Mark seen = knows_host ? marks_.seen_of(*theirs) : marks_.seen_of(receiver);
  // `seen` is the timestamp of the receiver's last saved state that this node knows of. Omit it if
  // the receiver's running process has saved that state itself. The timestamp then cannot reveal a
  // restored or cloned store, and it changes so often that it would keep triggering new Hellos.
  trace.seen = theirs != nullptr && seen.stamp.origin == theirs->process() ? Mark() : seen;
  if (theirs == nullptr || (judge(*theirs) == PeerVerdict::Admit && !theirs->is_outvoted())) {
    return;
  }
  trace.has_evidence = has_evidence(describe(*theirs), own_facts());
  for (const auto& [node, process] : supporters_) {
    trace.supporters.push_back(process);
  }
  trace.majority = majority_;
  trace.is_chosen = chosen_until_.has_value();
  if (trace.is_chosen) {
    hello.list = context_.list();
    trace.chosen_marks = marks_.list_seen();
  }
}

std::string Traces::describe_dispute(bool is_self) const {
  std::vector<std::string> names;
  for (const ListedMember& member : context_.list().members) {
    const bool is_named = is_self ? rivals_.contains(member.id) : supporters_.contains(member.id);
    if (is_named && names.size() < kNamedMembersMax) {
      names.push_back(name_of(member.entry));
    }
  }
  std::ranges::sort(names);
  return fmt::format(
      "has a store with another history than that of {}, as after a recovery drill or a restore, "
      "and both sides keep their data. Run `kvferry ring force` on a node whose history should "
      "stay, which empties and refills the stores of the other side",
      fmt::join(names, ", "));
}

void Traces::choose() {
  chosen_until_ =
      context_.environment.now() + (context_.settings.status_interval * kChoiceIntervalsMax);
}

/// Whether this node must discard its data, because its store has diverged from the store of the
/// sender of `hello`, and an operator has chosen the sender's data by running `kvferry ring force`
/// there. This node keeps its data if the command was run here too, so that two such commands
/// cannot empty every store. If a majority has shut this node out, the sender may be any member of
/// that majority, even one that has found no conflict with this node's store itself.
bool Traces::must_yield_to(const Hello& hello) const {
  if (!trace_of(hello).is_chosen || hello.list.members.empty() || chosen_until_ ||
      hello.receiver != context_.self) {
    return false;
  }
  const auto is_supported = [&](const Hello* rival) {
    return std::ranges::count(trace_of(*rival).supporters, hello.process()) != 0 && refuses(*rival);
  };
  return refuses(hello) || (is_outvoted_ && std::ranges::any_of(find_hellos(), is_supported));
}

}  // namespace kvferry::convergence::members
