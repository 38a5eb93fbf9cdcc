#include "ring/members/traces.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string_view>
#include <tuple>
#include <utility>

namespace kvferry::convergence::members {
namespace {

/// An operator's choice waits this many status intervals for rivals that have not answered.
constexpr int kChoiceIntervalsMax = 10;
/// With fewer racks, no majority of a range's replicas can go on without one of them.
constexpr std::size_t kRacksForDisputesMin = 3;
/// The description of a dispute names this many members of the other side.
constexpr std::size_t kNamedMembersMax = 4;

const HelloTrace& trace_of(const Hello& hello) {
  static const HelloTrace kNone;
  return hello.trace ? *hello.trace : kNone;
}

/// Returns the last mark of the host that has the member's place. One from before its last
/// replacement belongs to another host.
Mark find_mark(const MemberList& list, const std::map<NodeId, Mark>& marks, NodeId member) {
  const ListedMember* const listed = list.find(member);
  const auto seen = marks.find(member);
  const bool is_valid =
      listed != nullptr && seen != marks.end() && seen->second.incarnation >= listed->incarnation;
  return is_valid ? seen->second : Mark();
}

/// Whether a node with `other` would give its logs up for the failover of `one`. It does so after a
/// forced failover, and after any that it has missed, because that may have been forced.
bool has_overriding_failover(const Decisions& one, const Decisions& other) {
  const bool is_later =
      std::tie(one.failovers, one.failover_stamp) > std::tie(other.failovers, other.failover_stamp);
  return is_later && (one.is_failover_forced || one.failovers > other.failovers + 1);
}

/// Whether a node with `list` and `decisions` would follow the sender in some decision. Only a
/// member with data passes a flush on. A first list does not count, because every member has
/// accepted it. Rival proposers may each decide one, and the nodes must then take the higher one.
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

/// Returns the present answer of another node of the sender's ring, unless that node is kept out.
const Hello* find_comparable_answer(const Contact& contact, const Hello& hello) {
  const Hello* const other = contact.present_answer();
  const bool is_comparable = other != nullptr && other->trace && !other->is_excluded() &&
                             other->ring_id() == hello.ring_id();
  return is_comparable && contact.node != id_of(hello.entry) ? other : nullptr;
}

}  // namespace

bool Traces::is_latest(const NodeState& stored) const {
  if (saved_.stamp.is_zero() || !context_.settings.has(Safeguard::StoreMarks)) {
    return true;
  }
  if (!stored.tail || stored.tail->trace.own.empty()) {
    return false;
  }
  const Stamp& last = stored.tail->trace.own.back();
  return last.origin == process_ && last.time >= saved_.stamp.time;
}

void Traces::on_store_opened(const NodeState* stored, bool is_intact) {
  const bool is_first = process_ == 0;
  process_ = context_.host.next_stamp({}).origin;
  if (is_intact && !is_first) {
    return;
  }
  saved_ = {};
  is_rolled_back_ = false;
  intact_incarnation_ = {};
  earlier_.clear();
  if (stored == nullptr) {
    return;
  }
  // The host takes the state over only later, and a peer must not use the store before the review.
  context_.facts.incarnation = stored->incarnation;
  intact_incarnation_ = is_intact && !stored->complete.empty() ? stored->incarnation : Stamp();
  const StoreTrace trace = stored->tail.value_or(StateTail()).trace;
  for (const Stamp& mark : trace.own) {
    context_.host.next_stamp(mark);  // The marks of one store grow, which search() relies on.
    if (mark.origin != process_) {
      earlier_.push_back(mark);
    }
  }
  if (earlier_.size() > kTracedProcessesMax) {
    earlier_.erase(earlier_.begin(), earlier_.end() - kTracedProcessesMax);
  }
  set_seen(trace.seen);
}

void Traces::set_seen(const std::vector<PeerMark>& marks) {
  seen_.clear();
  for (const PeerMark& peer : marks) {
    seen_[peer.node] = peer.mark;
  }
}

std::vector<PeerMark> Traces::list_seen() const {
  std::vector<PeerMark> marks;
  marks.reserve(seen_.size());
  for (const auto& [node, mark] : seen_) {
    marks.push_back({node, mark});
  }
  return marks;
}

StoreTrace Traces::next_trace() {
  StoreTrace trace{.own = earlier_, .seen = list_seen()};
  trace.own.push_back(context_.host.next_stamp({}));
  return trace;
}

bool Traces::note(NodeId member, const Mark& mark) {
  return !mark.stamp.is_zero() &&
         std::exchange(seen_[member], mark).stamp.origin != mark.stamp.origin;
}

bool Traces::is_intact() const noexcept {
  return !intact_incarnation_.is_zero() && intact_incarnation_ == context_.facts.incarnation;
}

Traces::Finding Traces::search(const Stamp& mark, std::uint32_t process,
                               const std::vector<Stamp>& earlier) {
  if (mark.is_zero() || mark.origin == process) {
    return Finding::Has;
  }
  const auto last = std::ranges::find(earlier, mark.origin, &Stamp::origin);
  if (last == earlier.end()) {
    const bool is_forgotten = earlier.size() >= kTracedProcessesMax && mark < earlier.front();
    return is_forgotten ? Finding::Has : Finding::Lacks;
  }
  if (last->time >= mark.time) {
    return Finding::Has;
  }
  return *last == earlier.back() ? Finding::Behind : Finding::Lacks;
}

/// A host that has been replaced has not written its successor's marks, and must still learn of the
/// list that replaces it.
Mark Traces::seen_of(const Hello& hello) const {
  const ListedMember* const listed = context_.list().find(id_of(hello.entry));
  const bool has_place = listed != nullptr && listed->address == hello.held_address;
  return has_place ? find_mark(context_.list(), seen_, listed->id) : Mark();
}

bool Traces::is_comparable(const Hello& hello) const {
  return hello.trace && process_ != 0 && context_.list().exists() &&
         hello.ring_id() == context_.ring_id() && context_.settings.has(Safeguard::StoreMarks);
}

/// A store that has admitted a loss of data owes no mark from before, and recovers as usual.
Traces::Finding Traces::find_own(const Hello& hello) const {
  const Mark& mark = trace_of(hello).seen;
  const bool owes_mark = is_intact() && mark.incarnation >= intact_incarnation_;
  return owes_mark && hello.receiver == context_.self ? search(mark.stamp, process_, earlier_)
                                                      : Finding::Has;
}

bool Traces::lacks_seen_mark(const Hello& hello) const {
  const Mark mark = seen_of(hello);
  const bool owes_mark = trace_of(hello).is_intact && mark.incarnation >= hello.incarnation;
  return owes_mark &&
         search(mark.stamp, hello.process(), trace_of(hello).earlier) == Finding::Lacks;
}

/// Whether the sender's store reaches back to a state that this node has seen, and lacks it. Unlike
/// a dispute, that counts after an admitted loss too, which a copy of a store's files always is.
bool Traces::has_gone_another_way(const Hello& hello) const {
  const std::vector<Stamp>& earlier = trace_of(hello).earlier;
  const Stamp mark = seen_of(hello).stamp;
  return !earlier.empty() && mark >= earlier.front() &&
         search(mark, hello.process(), earlier) == Finding::Lacks;
}

bool Traces::has_new_force(const Hello& hello) const {
  return hello.list.version.forced > context_.list().version.forced ||
         has_overriding_failover(trace_of(hello).decisions, context_.facts.decisions);
}

/// Whether the sender has a forced list or failover that this node lacks, and has lost its data
/// or a state that this node has seen. A copy of its store may then have made that decision alone,
/// in a drill.
bool Traces::is_unproven_force(const Hello& hello) const {
  const bool is_unmarked = trace_of(hello).has_data && seen_of(hello).stamp.is_zero();
  return has_new_force(hello) && !has_shown_mark(hello) && !is_unmarked;
}

bool Traces::has_shown_mark(const Hello& hello) const {
  const Stamp mark = seen_of(hello).stamp;
  return !mark.is_zero() && search(mark, hello.process(), trace_of(hello).earlier) == Finding::Has;
}

/// A node that is new or was emptied has no marks, so it finds no dispute. It would take a drill's
/// decisions, and pass them on to the members that refuse the drill's store.
bool Traces::has_lone_decision(const Hello& hello) const {
  const HelloTrace& trace = trace_of(hello);
  const bool is_of_this_ring = context_.ring_id() == 0 || hello.ring_id() == context_.ring_id();
  if (!hello.trace || !hello.list.exists() || !is_of_this_ring ||
      !is_ahead_of(hello, context_.list().version, context_.facts.decisions)) {
    return false;
  }
  // A store that only one process has used has not run elsewhere.
  const bool is_original = trace.has_data && trace.earlier.empty();
  const bool has_own_vote = context_.state.accepted.version == hello.list.version;
  if (is_original || has_own_vote || has_shown_mark(hello) ||
      !context_.settings.has(Safeguard::StoreMarks)) {
    return false;
  }
  return std::ranges::none_of(contacts_.all(), [&](const auto& one) {
    const Hello* const other = find_comparable_answer(one.second, hello);
    if (other == nullptr || is_ahead_of(hello, *other) || refuses(*other)) {
      return false;
    }
    // A sender without data may have the decision from the other one, so the two count as one.
    return has_shown_mark(*other) || (trace.has_data && trace_of(*other).has_data);
  });
}

/// A node with data objects only as part of a majority, which no real decision can have bypassed
/// without force. Otherwise two members that were away could shut out the one that was not.
bool Traces::is_contradicted(const Hello& hello) const {
  if (!has_lone_decision(hello)) {
    return false;
  }
  const auto objectors = std::ranges::count_if(contacts_.all(), [&](const auto& one) {
    const Hello* const other = find_comparable_answer(one.second, hello);
    if (other == nullptr || one.first != one.second.node || !trace_of(*other).has_data) {
      return false;
    }
    return is_ahead_of(hello, *other) && !(context_.facts.has_data && refuses(*other));
  });
  return objectors > 0 && (!context_.facts.has_data || objectors + 1 >= majority_);
}

bool Traces::awaits_witness(const Hello& hello) const {
  return is_contradicted(hello) ||
         (!context_.facts.is_overdue && has_lone_decision(hello) && awaits_answers());
}

bool Traces::awaits_answers() const {
  return std::ranges::any_of(contacts_.all(), [](const auto& one) {
    return one.first == one.second.node && one.second.is_pending();
  });
}

bool Traces::is_last_seen_store() const {
  bool is_seen = false;
  for (const auto& [link, contact] : contacts_.all()) {
    const Stamp mark =
        contact.answer() == nullptr ? Stamp() : trace_of(*contact.answer()).seen.stamp;
    if (search(mark, process_, earlier_) != Finding::Has) {
      return false;
    }
    is_seen = is_seen || !mark.is_zero();
  }
  return is_seen;
}

bool Traces::knows_of_outvoted_member() const {
  return std::ranges::any_of(find_hellos(), &Hello::is_outvoted);
}

bool Traces::objects_to(const Hello& hello) const {
  return lacks_seen_mark(hello) || (refuses_lone_force_ && is_unproven_force(hello));
}

/// The racks of this node's list say nothing about another list, because a drill may have removed
/// some.
bool Traces::has_evidence(const Hello& hello) const {
  return (objects_to(hello) || find_own(hello) == Finding::Lacks) &&
         (hello.list.version != context_.list().version || has_enough_racks());
}

bool Traces::disputes(const Hello& hello) const {
  const bool is_disputed = trace_of(hello).has_evidence && hello.receiver == context_.self;
  return is_comparable(hello) && (is_disputed || has_evidence(hello));
}

bool Traces::has_enough_racks() const {
  std::map<std::string_view, std::set<std::string_view>> racks;
  return std::ranges::any_of(context_.list().members, [&racks](const ListedMember& member) {
    std::set<std::string_view>& known = racks[member.entry.datacenter];
    if (!member.has_left()) {
      known.insert(member.entry.rack);
    }
    return known.size() >= kRacksForDisputesMin;
  });
}

/// Two members that each have a majority share a supporter, which would pass everything on. They
/// work together then, and the logs keep the entries that a replica knows to be committed.
bool Traces::refuses(const Hello& hello) const {
  if (!disputes(hello)) {
    return false;
  }
  const HelloTrace& theirs = trace_of(hello);
  const bool have_majorities = std::min(supporters_.size(), theirs.supporters.size()) >=
                               std::max(majority_, theirs.majority);
  // Processes are compared, because an answer can outlast the process that has given it.
  const auto is_shared = [&theirs](const auto& supporter) {
    return std::ranges::count(theirs.supporters, supporter.second) != 0;
  };
  return !have_majorities || std::ranges::none_of(supporters_, is_shared);
}

void Traces::on_hello(const Hello& hello) {
  if (!is_accepted_ && is_comparable(hello) && find_own(hello) == Finding::Behind &&
      has_enough_racks()) {
    is_rolled_back_ = true;
  }
}

/// Returns the members' answers. A node that this one's list lacks counts with its calls instead,
/// because a copy of this store may have removed it.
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

/// A member without data has no history to support, and would count for both sides.
void Traces::count_supporters(const std::vector<const Hello*>& hellos) {
  supporters_ = {{context_.self, process_}};
  for (const Hello* const hello : hellos) {
    const bool has_compared = hello->seen_process == process_;
    if (trace_of(*hello).has_data && has_compared && !disputes(*hello)) {
      supporters_[id_of(hello->entry)] = hello->process();
    }
  }
}

/// A forced decision holds if a member with its marks has it, if two members with data have it, or
/// if this node has no majority without it. A member that has lost its data may have it from a
/// drill. One that a majority has refused stays so while a member of that majority restarts.
void Traces::review_forces(const std::vector<const Hello*>& hellos) {
  std::vector<const Hello*> holders = hellos;
  std::erase_if(holders, [this](const Hello* hello) { return !has_new_force(*hello); });
  const auto is_unproven = [this](const Hello* hello) { return is_unproven_force(*hello); };
  const auto has_data = [](const Hello* hello) { return trace_of(*hello).has_data; };
  const bool lacks_witness =
      std::ranges::all_of(holders, is_unproven) && std::ranges::count_if(holders, has_data) <= 1;
  refuses_lone_force_ =
      !holders.empty() && lacks_witness && context_.settings.has(Safeguard::LoneForce);
  count_supporters(hellos);
  has_outvoted_force_ =
      refuses_lone_force_ && (has_outvoted_force_ || supporters_.size() >= majority_);
  if (refuses_lone_force_ && !has_outvoted_force_ && !awaits_answers()) {
    refuses_lone_force_ = false;
    count_supporters(hellos);
  }
}

bool Traces::needs_review(const Hello& hello) const {
  return !rivals_.empty() || hello.is_outvoted() || disputes(hello) || is_unproven_force(hello);
}

void Traces::review() {
  rivals_.clear();
  is_outvoted_ = false;
  const auto members = std::ranges::count(context_.list().members, false, &ListedMember::has_left);
  majority_ = static_cast<std::uint32_t>(members / 2) + 1;
  const std::vector<const Hello*> hellos = find_hellos();
  review_forces(hellos);
  for (const Hello* const hello : hellos) {
    if (refuses(*hello)) {
      const HelloTrace& theirs = trace_of(*hello);
      rivals_.insert(id_of(hello->entry));
      is_outvoted_ = is_outvoted_ || (theirs.supporters.size() >= theirs.majority &&
                                      theirs.majority > supporters_.size());
    }
  }
  if (context_.environment.now() >= chosen_until_) {
    chosen_until_.reset();
  }
  is_outvoted_ = is_outvoted_ && !chosen_until_;
  review_rollback(hellos);
  review_recovery(hellos);
  is_accepted_ = is_accepted_ || (context_.list().exists() && process_ != 0 && !awaits_answers() &&
                                  supporters_.size() >= majority_);
}

/// A store that has recovered owes marks again once its peers have replaced those from before the
/// loss. Its incarnation alone does not show that, because it may be lower than the lost one.
void Traces::review_recovery(const std::vector<const Hello*>& hellos) {
  const auto has_old_mark = [this](const Hello* hello) {
    return search(trace_of(*hello).seen.stamp, process_, earlier_) != Finding::Has;
  };
  if (!is_intact() && context_.facts.has_data && supporters_.size() >= majority_ &&
      std::ranges::none_of(hellos, has_old_mark)) {
    intact_incarnation_ = context_.facts.incarnation;
  }
}

/// A store that a majority has seen in a later state was put back. But if it also knows states that
/// the others lack, it has had a life of its own, and may be the only right one.
void Traces::review_rollback(const std::vector<const Hello*>& hellos) {
  std::size_t witnesses = 0;
  bool has_own_history = false;
  for (const Hello* const hello : hellos) {
    on_hello(*hello);
    if (disputes(*hello)) {
      witnesses += find_own(*hello) == Finding::Lacks ? 1U : 0U;
      has_own_history = has_own_history || objects_to(*hello) || has_gone_another_way(*hello);
    }
  }
  // A member of an earlier release can take no side, so a dispute would wait for it forever.
  const auto abstainers = static_cast<std::size_t>(
      std::ranges::count_if(hellos, [](const Hello* hello) { return !hello->trace; }));
  const bool is_proven = witnesses > 0 && witnesses + abstainers >= majority_;
  is_rolled_back_ = is_rolled_back_ || (is_proven && !has_own_history);
}

void Traces::extend(Hello& hello, NodeId receiver, const Hello* theirs) const {
  const LocalFacts& facts = context_.facts;
  HelloTrace& trace = hello.trace.emplace(HelloTrace{.has_data = facts.has_data,
                                                     .is_intact = is_intact(),
                                                     .is_outvoted = is_outvoted_,
                                                     .earlier = earlier_,
                                                     .decisions = facts.decisions});
  // A receiver that has not read its store yet needs the mark as soon as it has.
  const bool knows_host = theirs != nullptr && !theirs->held_address.empty();
  const Mark seen = knows_host ? seen_of(*theirs) : find_mark(context_.list(), seen_, receiver);
  // The marks of the receiver's own process change often and prove nothing, so they are no news.
  trace.seen = theirs != nullptr && seen.stamp.origin == theirs->process() ? Mark() : seen;
  if (theirs == nullptr || !(disputes(*theirs) || theirs->is_outvoted())) {
    return;
  }
  trace.has_evidence = has_evidence(*theirs);
  for (const auto& [node, process] : supporters_) {
    trace.supporters.push_back(process);
  }
  trace.majority = majority_;
  trace.is_chosen = chosen_until_.has_value();
  if (trace.is_chosen) {
    hello.list = context_.list();
    trace.chosen_marks = list_seen();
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

/// A node that was chosen itself stays, so that two commands cannot empty every store. An outvoted
/// one also yields to a supporter of its rivals, which may lack the marks to be a rival itself.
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
