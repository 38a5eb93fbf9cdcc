#include "ring/members/identity.h"

#include <algorithm>
#include <map>

#include "core/base/check.h"

namespace kvferry::convergence::members {
namespace {

/// Whether the store holds versioned data of some ring, which another ring must not mistake for its
/// own data.
bool shows_versions(const NodeState& stored, bool has_records) {
  return stored.phase >= Phase::Switched && (has_records || !stored.complete.empty());
}

/// Returns the last Hello from the process in `claim`, even if its connection has ended, or null.
const Hello* find_hello(const Contacts& contacts, const Claim& claim) {
  const Contact* const contact = contacts.find(claim.node);
  if (contact != nullptr && contact->answer() != nullptr && contact->process() == claim.process) {
    return contact->answer();
  }
  const auto caller = std::ranges::find(contacts.callers(), claim.process,
                                        [](const Caller& one) { return one.hello.process(); });
  return caller == contacts.callers().end() ? nullptr : &caller->hello;
}

}  // namespace

/// Whether the store belongs to another ring than this process does. Using the store would spread
/// that other ring's keys, or erase them.
bool Identity::is_foreign(const NodeState& stored, bool has_records) const {
  const RingId theirs = stored.members.ring_id();
  const RingId own = context_.state.ring_id();
  if (theirs == own || !context_.settings.has(Safeguard::ForeignStore)) {
    return false;
  }
  if (stored.members.list.version.ring_id != 0) {
    return own != 0 || (has_loaded() && has_versions());
  }
  if (context_.ring_id() == 0 || !shows_versions(stored, has_records)) {
    return false;
  }
  // The store was saved before this ring chose its id, so compare incarnations instead of ring ids.
  // An incarnation is a timestamp that a node renews whenever its store loses data. The store
  // belongs to this ring if its incarnation equals that of this process, or the one that the member
  // list records for this node.
  const ListedMember* const listed = context_.list().find(context_.self);
  return stored.incarnation != context_.facts.incarnation &&
         (listed == nullptr || stored.incarnation != listed->incarnation);
}

bool Identity::on_store_opened(const NodeState* stored, bool is_own, bool is_intact,
                               bool has_records) {
  has_foreign_store_ = stored != nullptr && is_foreign(*stored, has_records);
  if (has_foreign_store_) {
    return false;
  }
  const bool is_first = !has_loaded();
  if (is_first) {
    first_opening_ = has_records ? FirstOpening::WithRecords : FirstOpening::Empty;
  }
  had_versions_ = stored != nullptr && shows_versions(*stored, has_records);
  store_held_at_ = stored == nullptr || is_own ? "" : stored->members.held_address;
  if (stored == nullptr) {
    return true;
  }
  ListState& state = context_.state;
  const ListState& theirs = stored->members;
  if (!is_own) {
    // The store was last used under another node name, or with other settings for mapping keys to
    // nodes, so its member list and Paxos votes do not apply. Take only the ring id, because the
    // stored keys still belong to that ring.
    if (context_.ring_id() == 0) {
      state.list.version.ring_id = theirs.list.version.ring_id;
    }
    return true;
  }
  stored_incarnation_ = is_first ? stored->incarnation : stored_incarnation_;
  // Decide whether the member list in the store replaces the one in memory. When this process
  // reopens the store, for example after a lost connection, it keeps the list that it already has.
  // The stored list is then either outdated, or newer only because another process has used the
  // store meanwhile.
  const bool is_later = context_.ring_id() == 0 ? is_first
                                                : (is_first || !state.list.exists()) &&
                                                      theirs.list.version > state.list.version;
  if (is_later || (is_first && theirs.list.version == state.list.version)) {
    state = theirs;
    // A store that may have lost writes may also have lost its Paxos vote for a member list.
    state.remembers_votes = theirs.remembers_votes && is_intact;
  } else if (state.held_address.empty()) {
    state.held_address = theirs.held_address;
  }
  return true;
}

/// Returns the ring id of the process that has answered at `contact`. The result is 0 if its ring
/// has no id, and empty if the process is in no ring yet.
std::optional<RingId> Identity::ring_of(const Contact& contact) const {
  const Hello* const answer = contact.answer();
  if (answer == nullptr || answer->role == Role::Foreign ||
      (answer->is_solo && context_.ring_id() != 0)) {
    return std::nullopt;
  }
  const RingId id = answer->ring_id() != 0 ? answer->ring_id() : answer->pending_id;
  return id != 0 || answer->has_versions ? std::optional(id) : std::nullopt;
}

bool Identity::is_stranger(const Contact& contact) const {
  const std::optional<RingId> theirs = ring_of(contact);
  if (context_.ring_id() != 0) {
    return theirs && theirs != context_.ring_id();
  }
  const RingId id = contact.answer() != nullptr ? contact.answer()->ring_id() : 0;
  return theirs && id != 0 && id != context_.state.pending_id && has_versions();
}

/// Returns the ring id that more than half of the discovered nodes report, if there is one. This
/// node counts toward the total.
std::optional<RingId> Identity::find_majority() const {
  std::map<RingId, std::size_t> counts;
  for (const auto& [id, node] : context_.discovered) {
    const Contact* const contact = contacts_.find_at(id, node.address);
    const std::optional<RingId> ring = contact == nullptr ? std::nullopt : ring_of(*contact);
    if (ring && 2 * ++counts[*ring] > context_.discovered.size() + 1) {
      return ring;
    }
  }
  return std::nullopt;
}

/// Returns the id of the ring that an empty node should join. If all seed nodes report the same id,
/// that is the result. Otherwise a majority must report it, because a misconfigured seed may belong
/// to another ring. A node that cannot read its store may not be empty, so it always needs the
/// majority.
std::optional<RingId> Identity::find_ring_to_join() const {
  const LocalFacts& facts = context_.facts;
  if (!facts.is_store_known && !facts.is_overdue) {
    return std::nullopt;
  }
  std::optional<RingId> found;
  bool is_unanimous = has_loaded();
  for (const auto& [link, contact] : contacts_.all()) {
    const std::optional<RingId> ring = ring_of(contact);
    const bool is_awaited = contact.is_pending() && !facts.is_overdue;
    const bool disagrees = ring && found && ring != found;
    is_unanimous = is_unanimous && !is_awaited && !disagrees;
    found = found ? found : ring;
  }
  return is_unanimous || !context_.settings.has(Safeguard::SeedsAgree) ? found : find_majority();
}

/// Whether this node may join another ring although it has already served clients as a one-node
/// ring. It may if it started with an empty store and a peer has since connected to it. That
/// happens to a gossip seed, which knows no other node until the others contact it. A one-node ring
/// that started with data must keep that data, and so may not join.
bool Identity::may_give_up_solo_data() const {
  return context_.facts.is_solo && began_empty() && !contacts_.dialed().empty();
}

/// Whether this node, which has no ring id yet, may adopt the member list `list`. It always may if
/// it already knows the list's ring id as the proposed one. Otherwise an empty node adopts only a
/// list of the ring `ring_to_join`. A node with versioned data needs proof that its data is from
/// the list's ring: the list must record the incarnation (an identifying timestamp) of the node's
/// store. A node that started empty, and is an in-memory cache or has served alone, may have lost
/// that incarnation. For such a node it is enough that peers have reached it at its address in the
/// list.
bool Identity::may_adopt(const MemberList& list, std::optional<RingId> ring_to_join) const {
  if (list.version.ring_id == context_.state.pending_id) {
    return true;
  }
  if (!has_versions() || !context_.settings.has(Safeguard::ForeignStore)) {
    return list.version.ring_id == ring_to_join;
  }
  const ListedMember* const listed = list.find(context_.self);
  if (listed == nullptr || listed->incarnation.is_zero()) {
    return false;
  }
  const bool may_have_lost_id =
      may_give_up_solo_data() || (context_.facts.is_volatile && began_empty());
  return listed->incarnation == stored_incarnation_ ||
         listed->incarnation == context_.facts.incarnation ||
         (may_have_lost_id && contacts_.was_dialed_at(listed->address));
}

const MemberList* Identity::find_better_list() const {
  const MemberList& own = context_.list();
  const std::optional<RingId> ring_to_join =
      context_.ring_id() == 0 ? find_ring_to_join() : std::nullopt;
  const MemberList* best = nullptr;
  for (const auto& [link, contact] : contacts_.all()) {
    // A peer may report a ring id without a member list, and this node may then adopt just the id.
    // That happens after all nodes of a ring were renamed: their stores keep the ring id, but the
    // stored list names none of them.
    const bool offers_only_id = contact.answer() != nullptr && !contact.answer()->list.exists();
    const MemberList& list = offers_only_id ? contact.answer()->list : contact.offered();
    if (list.version <= (best == nullptr ? own : *best).version ||
        (contact.answer() != nullptr && traces_.awaits_witness(*contact.answer()))) {
      continue;
    }
    if (context_.ring_id() == 0) {
      best = may_adopt(list, ring_to_join) ? &list : best;
      continue;
    }
    // A node with a ring id adopts only a member list with that id. The id alone is not enough,
    // because a second ring that runs on clones of this ring's stores has the same id, and a wrong
    // seed address may lead there. The list must therefore also come from a known member, or name
    // this node at its own address.
    const ListedMember* const listed = list.find(context_.self);
    // `held` is the address at which this store has served as a member. If there is none, any
    // address at which peers have reached this process counts as the node's own address.
    const std::string& held = context_.state.held_address;
    const bool has_place =
        listed != nullptr &&
        (held.empty() ? contacts_.was_dialed_at(listed->address) : listed->address == held);
    const bool is_from_member = !own.exists() || link == contact.node || has_place;
    best = list.version.ring_id == context_.ring_id() && is_from_member ? &list : best;
  }
  return best;
}

/// Sets `is_displaced_` if the members are connected to another process under this node's name,
/// because two hosts must not vote as one member. While no member is connected to either process,
/// the flag keeps its value. The exception is that the flag is cleared if the other process turns
/// out to have used this node's store, and so was this same node before a restart.
void Identity::review_displacement() {
  const std::uint32_t own = context_.host.next_stamp({}).origin;
  bool is_other_seen = false;
  for (const auto& [link, contact] : contacts_.all()) {
    const Hello* const answer = contact.present_answer();
    if (answer == nullptr || answer->list.version != context_.list().version) {
      continue;
    }
    if (answer->seen_process == own) {
      is_displaced_ = false;
      return;
    }
    is_other_seen = is_other_seen || answer->seen_process != 0;
  }
  // Remember whether the other process with this node's name ran on this same store. The member
  // that supplies the evidence for that may leave the ring later.
  if (const std::optional<bool> is_last = traces_.is_last_seen_store(); is_last || is_other_seen) {
    was_rival_on_own_store_ = is_last.value_or(false);
  }
  is_displaced_ = is_other_seen || (is_displaced_ && !was_rival_on_own_store_);
}

/// Sets `is_claimed_` if this node started empty and cannot connect to any other node, but an
/// existing ring that lists it as a member has connected to it. This node must then not serve as a
/// one-node ring, or clients could get conflicting results from the two rings, such as two
/// successful SET NX of one key. The flag stays set until a seed answers this node, even if a
/// partition cuts off the existing ring meanwhile.
void Identity::review_claim() {
  const auto is_answered = [](const auto& one) { return one.second.is_answered(); };
  if (context_.ring_id() != 0 || std::ranges::any_of(contacts_.all(), is_answered)) {
    is_claimed_ = false;
    return;
  }
  const auto claims = [](const Caller& caller) {
    const Hello& hello = caller.hello;
    // A peer that has connected to this node sets `is_claimed_` only if its member list names this
    // node. A ring also connects to any host that a mistyped seed address names, and that must not
    // keep an unrelated one-node ring from serving.
    return hello.list.exists() && hello.role == Role::Member && hello.profile &&
           hello.profile->lists_receiver;
  };
  const bool is_alone = context_.discovered.empty() || context_.facts.is_solo;
  if (is_alone && began_empty() && std::ranges::any_of(contacts_.callers(), claims)) {
    is_claimed_ = true;
  }
}

Role Identity::find_role() {
  // This node's store is taken to be from the wrong ring if most seed nodes report a different ring
  // id, and no seed has turned out to be in the store's ring. One differing seed is not enough,
  // because its address may be misconfigured.
  const bool has_ring = context_.ring_id() != 0 || has_versions();
  const std::optional<RingId> majority =
      has_ring && !is_confirmed_ ? find_majority() : std::nullopt;
  const bool is_outvoted = majority && majority != context_.ring_id() &&
                           majority != context_.state.ring_id() && !may_give_up_solo_data();
  if (traces_.is_outvoted() && !is_displaced_) {
    return Role::Foreign;
  }
  if (has_foreign_store_ || (is_outvoted && context_.settings.has(Safeguard::RefuseIfForeign))) {
    return Role::Foreign;
  }
  if (!context_.list().exists()) {
    return is_claimed_ ? Role::Unconfirmed : Role::Member;
  }
  const ListedMember* const listed = context_.list().find_present(context_.self);
  if (listed == nullptr) {
    return Role::Outside;
  }
  // Once a peer has reached this process at the address that the member list gives for this node,
  // save that address in the store, as proof that this host is the listed member. The node's name
  // alone proves nothing, because any host can be configured with that name.
  std::string& held = context_.state.held_address;
  if (held != listed->address && contacts_.was_dialed_at(listed->address)) {
    held = listed->address;
    is_displaced_ = false;
    context_.host.save({});
  }
  if (!context_.settings.has(Safeguard::ProcessAtAddress)) {
    return Role::Member;
  }
  if (held == listed->address) {
    // If the members report another process under this node's name, this node counts as replaced
    // and stops serving. The exception is during its startup checks, while it still holds its
    // clients' requests back. The other process may then be this node's own previous one: after a
    // power failure, the members need a moment to notice that it has ended.
    const bool may_wait = context_.is_verifying && !context_.facts.is_overdue;
    return is_displaced_ && !may_wait ? Role::Replaced : Role::Member;
  }
  // The member list has this node's name, but with an address that is not known to be this host's.
  // If this host or its store has served under that name before, another host has replaced it.
  // Otherwise this host is new, and may yet become the member of that name.
  const bool was_here = std::ranges::count(listed->former_addresses, context_.own_address) != 0;
  return was_here || !held.empty() ? Role::Replaced : Role::Unconfirmed;
}

/// Handles a node that started empty, and may have copied keys from the peer at `contact` while the
/// peer's ring had no id. Once that peer reports a ring id, this node takes the same id. A node
/// with versioned keys but without the id would look like part of another ring.
void Identity::follow_into_ring(const Contact& contact) {
  const Hello* const answer = contact.present_answer();
  const bool has_id = context_.state.ring_id() != 0;
  const bool has_own_data = !began_empty() || context_.facts.is_solo;
  if (answer == nullptr || has_id || has_own_data) {
    return;
  }
  if (answer->ring_id() == 0 && answer->has_versions && contact.is_trusted()) {
    sources_.insert(contact.process());
  } else if (answer->ring_id() != 0 && has_versions() && sources_.contains(contact.process())) {
    context_.state.pending_id = answer->ring_id();
    context_.host.save({});
  }
}

/// Whether the configured seeds are shown to be right: `member` belongs to the same ring as this
/// node's store, and has answered at the address that discovery reports for it.
bool Identity::confirms_own_ring(const Contact& member) const {
  const RingId own = context_.state.ring_id();
  const bool has_ring = own != 0 || has_versions();
  return has_ring && ring_of(member) == own &&
         member.address == context_.discovered_address(member.node);
}

void Identity::review() {
  ListState& state = context_.state;
  ring_to_join_ = context_.ring_id() == 0 && !has_versions() ? find_ring_to_join() : std::nullopt;
  for (const auto& [link, contact] : contacts_.all()) {
    follow_into_ring(contact);
    if (!contact.is_answered() || link != contact.node || !trusts(contact)) {
      continue;
    }
    // Take the ring id that the members are about to agree on. Otherwise this node could end up
    // with versioned keys but without the id, and such a node is treated as part of another ring.
    const Hello* const answer = contact.present_answer();
    if (answer != nullptr && answer->pending_id != 0 && state.ring_id() == 0) {
      state.pending_id = answer->pending_id;
      context_.host.save({});
    }
    is_confirmed_ = is_confirmed_ || confirms_own_ring(contact);
  }
  review_displacement();
  review_claim();
  context_.role = find_role();
}

bool Identity::trusts(const Contact& contact) const {
  if (context_.is_excluded()) {
    // No peer may read or change this store while the node is not the rightful member.
    return false;
  }
  const RingId own = context_.ring_id();
  const bool compares_ids = context_.settings.has(Safeguard::EqualRingIds);
  // An empty node takes data only from the ring that it has chosen to join.
  const std::optional<RingId> theirs = ring_of(contact);
  const bool is_choosing = own == 0 && !has_versions() && !context_.facts.is_versioned;
  const bool may_follow = !is_choosing || !theirs || theirs == ring_to_join_;
  // The peer must have the expected name. A wrong seed may lead to a different member, whose
  // answers would then count twice.
  if (contact.answer() == nullptr || id_of(contact.answer()->entry) != contact.node) {
    return false;
  }
  const Hello& answer = *contact.answer();
  if (!compares_ids) {
    return true;
  }
  if (answer.is_excluded() || !may_follow || traces_.refuses(answer) ||
      traces_.awaits_witness(answer)) {
    return false;
  }
  if (own == 0 || answer.ring_id() == 0) {
    // The two ring ids must be equal. However, the members learn a newly chosen id at different
    // times, and keep serving meanwhile. It is therefore enough if one side has the id, and the
    // other side knows the same id as proposed (`pending_id`).
    return answer.ring_id() == own ||
           (own == 0 ? answer.ring_id() == context_.state.pending_id : answer.pending_id == own);
  }
  // Check the address too. A replaced host has the right name and ring id, and its connection may
  // still be open after the member list has changed.
  const ListedMember* const listed = context_.list().find_present(contact.node);
  const bool has_place = listed == nullptr || contact.address == listed->address ||
                         answer.held_address == listed->address ||
                         !context_.settings.has(Safeguard::ProcessAtAddress);
  return answer.ring_id() == own && has_place;
}

bool Identity::admits(const Claim& claim) const {
  if (!context_.settings.has(Safeguard::ProcessAtAddress)) {
    return true;
  }
  const Hello* const hello = find_hello(contacts_, claim);
  const bool may_be_forked =
      hello != nullptr && (traces_.refuses(*hello) || traces_.awaits_witness(*hello));
  if (context_.is_excluded() || claim.node == context_.self || may_be_forked) {
    return false;
  }
  const RingId own = context_.ring_id();
  const RosterEntry* const entry = context_.host.find_in_roster(claim.node);
  if (entry == nullptr || entry->member_state == MemberState::Left) {
    // The sender is not a member, but may still forward its clients' requests if it has this ring's
    // id. If this ring has no id, refuse only a sender that was never a member and has versioned
    // data, because it may be from another ring.
    return own != 0 ? claim.ring_id == own : entry != nullptr || !claim.has_versions;
  }
  const Contact* const contact = contacts_.find(claim.node);
  const bool is_trusted = contact != nullptr && contact->is_trusted() && contact->process() != 0;
  // While the member answers at its own address, admit only the process that answers there. Any
  // other process that uses the member's name is a duplicate.
  if (is_trusted && contact->is_answered()) {
    return claim.process == contact->process();
  }
  // The sender uses the name of a member that this node cannot reach at present. Check the sender's
  // incarnation, a timestamp that is saved in a node's store. Only a process that uses the member's
  // store can present the member's current incarnation.
  const Stamp known = context_.host.incarnation_of(claim.node);
  if (is_trusted && claim.process == contact->process()) {
    return claim.incarnation >= known || claim.incarnation.is_zero();
  }
  const bool is_current = !known.is_zero() && claim.incarnation == known;
  const bool is_of_this_ring = own == 0 || claim.ring_id == own;
  // `known` is the incarnation (the timestamp that identifies a store) that this node last learned
  // for the member. For a while after the member has moved to a new host, that is still the former
  // host's. To keep the former host out, refuse any incarnation that is older than the one in the
  // member list.
  const ListedMember* const listed = context_.list().find(claim.node);
  const bool was_replaced = listed != nullptr && claim.incarnation < listed->incarnation;
  return is_current && is_of_this_ring && !was_replaced;
}

bool Identity::may_merge_with(const Contact& contact) const {
  KVF_CHECK(!context_.list().exists());
  // Add no node while the members vote on the ring's first member list, because that list must name
  // exactly the present members.
  if (context_.is_excluded() || context_.state.pending_id != 0) {
    return false;
  }
  if (contact.link() == LinkState::Incapable) {
    // The peer runs without `convergence: on`, so its ring does not version its writes yet. This
    // node joins such a ring only if it has so far served as the only member of its own ring.
    return context_.facts.is_solo;
  }
  // Refuse an address that a member already has, so that the member cannot join a second time under
  // a mistyped name.
  if (std::ranges::any_of(contacts_.all(), [&](const auto& other) {
        return other.first == other.second.node && other.second.address == contact.address;
      })) {
    return false;
  }
  const Hello* const answer = contact.present_answer();
  if (answer == nullptr || answer->ring_id() != context_.ring_id() || answer->is_excluded()) {
    return false;
  }
  // Merging two rings that both have versioned data would mix their keys. Such a peer is therefore
  // accepted only if it is a one-node ring, or if this node is a one-node ring that started empty.
  // The peer is also accepted if it was empty when it connected to this node, because its data then
  // comes only from clients' writes since that time.
  return !answer->has_versions || answer->is_solo || may_give_up_solo_data() ||
         contacts_.has_called_empty(answer->process());
}

}  // namespace kvferry::convergence::members
