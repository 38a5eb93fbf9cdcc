#include "ring/members/members.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "core/base/check.h"
#include "ring/model/codec.h"

namespace kvferry::convergence::members {
namespace {

/// A caller that is not admitted repeats its Hello in each status interval. The node forgets the
/// caller after this many intervals of silence.
constexpr int kCallerIntervalsMax = 5;
/// A member that is about to add a node to the ring keeps sending it Hellos. The node assumes that
/// the addition was cancelled if no such Hello has come for this many status intervals.
constexpr int kProbeIntervalsMax = 30;

Claim claim_of(const Hello& hello) {
  return {.node = id_of(hello.entry),
          .process = hello.process(),
          .ring_id = hello.ring_id(),
          .incarnation = hello.incarnation,
          .has_versions = hello.has_versions};
}

/// Returns a hash of the fields of `hello` whose changes must be sent to the peer.
std::uint64_t hash_of_changes(Hello hello) {
  hello.clock = hello.incarnation = {};
  hello.has_accepted = false;
  return hash_bytes(encode(hello));
}

}  // namespace

Members::Members(Host& host, Environment& environment, const Settings& settings,
                 const RosterEntry& own)
    : context_{.host = host,
               .environment = environment,
               .settings = settings,
               .own = own,
               .self = id_of(own)},
      changes_(context_, contacts_, [this](const MemberList& decided) {
        // By forcing a membership change on this node, an operator declares that this process is
        // the rightful holder of the node's name. So forget any report from the peers that they
        // reach another process under that name. The report was already forgotten when the
        // operator's request arrived, but a peer's stale answer may have repeated it since.
        if (decided.version.forced > list().version.forced) {
          identity_.end_displacement();
        }
        take(decided);
      }) {}

void Members::touch() {
  is_at_rest_ = false;
  context_.host.wake_after({});
}

void Members::configure(std::string own_address, std::span<const Destination> discovered,
                        std::span<const Destination> links) {
  std::map<NodeId, Discovered> nodes;
  for (const Destination& node : discovered) {
    const NodeId id = id_of(node.entry);
    const auto before = context_.discovered.find(id);
    const bool is_known = before != context_.discovered.end();
    const bool is_same = is_known && before->second.address == node.address;
    nodes[id] = {node.entry, node.address, is_same ? before->second.is_news : is_known};
    if (!is_same) {
      aliases_.erase(id);
    }
  }
  context_.own_address = std::move(own_address);
  context_.discovered = std::move(nodes);
  contacts_.follow(links);
  touch();
}

bool Members::on_store_opened(const NodeState* stored, bool is_own, bool is_intact,
                              bool has_records) {
  context_.facts = context_.host.facts();
  touch();
  const bool is_usable = identity_.on_store_opened(stored, is_own, is_intact, has_records);
  if (is_usable) {
    traces_.on_store_opened(is_own ? stored : nullptr, is_intact);
    review_traces();
  }
  // The store has just revealed this node's ring id, so stop trusting the peers of any other ring.
  // The node may have trusted such a peer while it could not read its store, and must forget that
  // peer's status messages before it uses the store.
  for (auto& [link, contact] : contacts_.all()) {
    contact.set_trusted(contact.is_trusted() && identity_.trusts(contact));
    if (!contact.is_trusted() && contact.update_stage()) {
      context_.host.on_open_changed(link);
    }
  }
  return is_usable;
}

bool Members::on_link(NodeId link, LinkState state) {
  touch();
  return contacts_.on_link(link, state, context_.environment.now())
             ? contacts_.find(link)->node == link
             : context_.host.find_in_roster(link) != nullptr;
}

Hello Members::on_hello(const Hello& request) {
  const NodeId sender = id_of(request.entry);
  if (request.receiver != context_.self) {
    // The Hello's sender meant to reach another node, so do not record the address that it dialed
    // as an address of this node.
    return compose();
  }
  contacts_.note_dialed(request.dialed);
  const bool is_known = contacts_.on_request(request, context_.environment.now());
  const bool is_same_ring = request.ring_id() == context_.ring_id();
  const bool is_ahead =
      request.list.version > list().version && (is_same_ring || context_.ring_id() == 0);
  for (auto& [link, contact] : contacts_.all()) {
    if (contact.node != sender) {
      continue;
    }
    const bool has_unseen_list = is_ahead && contact.offered().version != request.list.version;
    const bool has_ended_copy = contact.answer() != nullptr &&
                                contact.answer()->has_flag(kCopiesEarlyFlag) && request.profile &&
                                !request.has_flag(kCopiesEarlyFlag);
    if (contact.link() != LinkState::Up) {
      context_.host.reconnect_now(link);
    } else if (!is_known || has_unseen_list || has_ended_copy) {
      // Send a Hello back on this node's own connection to the request's sender. If the sender has
      // a newer member list, this fetches it, because a node adopts a list only from a reply. If
      // the sender is an unknown process, it may have replaced the one at the peer's address, and
      // the Hello then reveals that this node's connection is dead.
      contact.repeat_hello();
    }
  }
  if (is_same_ring && request.has_flag(kProbesFlag)) {
    probed_until_ =
        context_.environment.now() + (context_.settings.status_interval * kProbeIntervalsMax);
  }
  if (request.asks_to_join && is_same_ring && list().exists()) {
    take_request_to_join(request);
  }
  context_.facts = context_.host.facts();
  note_trace(request);
  identity_.review();
  touch();

  Hello reply = compose();
  address_to(reply, sender, &request);
  if (request.list.version < list().version && (is_same_ring || request.ring_id() == 0)) {
    reply.list = list();
  }
  return reply;
}

/// Proposes adding the sender of `hello` to the ring. An operator has run `kvferry ring join` on
/// that node.
void Members::take_request_to_join(const Hello& hello) {
  const NodeId id = id_of(hello.entry);
  const ListedMember* const present = list().find_present(id);
  std::string address(context_.discovered_address(id));
  if (address.empty() || (present != nullptr && present->address == address)) {
    address = hello.address.empty() ? hello.held_address : hello.address;
  }
  if (!address.empty() && role() == Role::Member && !changes_.requests().contains(id)) {
    const base::Result<void> taken = changes_.request({.kind = Change::Kind::Add,
                                                       .entry = hello.entry,
                                                       .address = address,
                                                       .is_commanded = true});
    if (!taken) {
      context_.environment.log(base::LogLevel::Warning, "a node asks to join, and is refused",
                               {{"node", name_of(hello.entry)}, {"reason", taken.error().text()}});
    }
  }
}

void Members::serve(const Proposal& request, base::Callback<void(ProposalReply*)> respond) {
  context_.facts = context_.host.facts();
  touch();
  changes_.acceptor().serve(request, std::move(respond));
}

bool Members::is_open_to(NodeId member, std::uint32_t process) const {
  const Contact* const contact = contacts_.find(member);
  return contact != nullptr && contact->is_open_to(process);
}

void Members::ask_again(NodeId member) {
  if (Contact* const contact = contacts_.find(member); contact != nullptr && list().exists()) {
    contact->repeat_hello();
    touch();
  }
}

base::Result<void> Members::request(const Change& change) {
  const auto known = changes_.requests().find(id_of(change.entry));
  const bool is_repeated = known != changes_.requests().end() && known->second.change == change;
  context_.facts = context_.host.facts();
  base::Result<void> taken = changes_.request(change);
  if (taken && change.is_forced) {
    identity_.end_displacement();
  }
  if (taken && !is_repeated) {
    touch();
  }
  return taken;
}

base::Result<void> Members::ask_to_join() {
  const std::uint32_t own = context_.host.next_stamp({}).origin;
  for (const auto& [link, contact] : contacts_.all()) {
    const Hello* const answer = contact.present_answer();
    if (answer != nullptr && answer->seen_process != 0 && answer->seen_process != own) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "another host runs as " + name_of(context_.own) + "; stop it first");
    }
  }
  asks_to_join_until_ =
      context_.environment.now() + (context_.settings.status_interval * kRequestIntervalsMax);
  touch();
  return {};
}

void Members::take(const MemberList& list) {
  ListState& state = context_.state;
  // Never adopt an older list, or a list of another ring. A Paxos round may end after this node has
  // learned of a later list, or has found that its store belongs to another ring.
  if (list.version <= state.list.version ||
      (context_.ring_id() != 0 && list.version.ring_id != context_.ring_id())) {
    return;
  }
  KVF_CHECK(is_well_formed(list));
  // Drop the Paxos proposal that this node has accepted, and its ballot. Each new member list is
  // decided by its own instance of Paxos, and the adopted list has ended that instance.
  state = {
      .list = list, .held_address = state.held_address, .remembers_votes = state.remembers_votes};
  context_.host.save({});
  identity_.review();
  touch();
  if (state.list.exists()) {
    context_.environment.log(base::LogLevel::Notice, "the ring has a new list of members",
                             {{"ring_id", fmt::format("{:016x}", context_.ring_id())},
                              {"generation", std::to_string(state.list.version.generation)}});
    context_.host.on_list();
  }
}

void Members::step() {
  if (std::exchange(is_at_rest_, true)) {
    return;
  }
  context_.facts = context_.host.facts();
  step_history();
  if (const MemberList* const better = identity_.find_better_list()) {
    take(*better);
  }
  identity_.review();
  if (asks_to_join_until_ &&
      (role() == Role::Member || context_.environment.now() >= *asks_to_join_until_)) {
    asks_to_join_until_.reset();
  }
  if (role() == Role::Member) {
    probed_until_ = {};
  }
  review_aliases();
  review_contacts();
  review_memory();
  merge_discovered();
  changes_.step();
  if (list().exists() || context_.facts.is_versioned) {
    Directory directory = make_directory();
    if (directory_ == nullptr || *directory_ != directory) {
      directory_ = std::make_shared<const Directory>(std::move(directory));
    }
  } else {
    directory_.reset();
  }
  context_.is_verifying = context_.is_verifying && needs_verification();
  is_at_rest_ = is_at_rest_ && is_at_rest();
}

bool Members::needs_verification() const {
  if (context_.facts.is_overdue) {
    return false;
  }
  if (identity_.is_displaced()) {
    // Keep holding the clients' requests. The members report another process under this node's
    // name, but may yet notice that it was only this node's previous process, which has ended.
    return true;
  }
  const auto is_pending = [](const auto& one) { return one.second.is_pending(); };
  const bool awaits_answers =
      !context_.facts.is_store_known || std::ranges::any_of(contacts_.all(), is_pending);
  return awaits_answers && !identity_.is_confirmed();
}

bool Members::is_at_rest() const {
  const auto is_settled = [](const auto& one) {
    return one.second.link() != LinkState::Up || one.second.is_open();
  };
  const bool has_started = list().exists() && role() == Role::Member && context_.facts.is_overdue;
  const bool is_changing = state().accepted.exists() || !changes_.requests().empty();
  return has_started && !is_changing && std::ranges::all_of(contacts_.all(), is_settled);
}

/// Whether this node should reach the member at `address`, which discovery reports and the member
/// list does not have. The node should if a process with the member's own store answers there, as
/// behind NAT or after a move.
bool Members::is_alias(const ListedMember& listed, const std::string& address) const {
  const Contact* const there = contacts_.find_at(listed.id, address);
  if (there == nullptr) {
    return false;
  }
  const Hello* const answer = there->answer();
  if (answer == nullptr || id_of(answer->entry) != listed.id) {
    return false;
  }
  const bool is_in_use =
      aliases_.contains(listed.id) || (there->is_trusted() && there->is_answered());
  // The process at `address` shows that it has the member's store by reporting this ring's id and
  // the member's listed address. A process without a member list cannot show that, so it is
  // accepted only if this node already reaches the member at `address`.
  const bool has_members_store =
      answer->ring_id() == context_.ring_id() && answer->held_address == listed.address;
  if (answer->list.exists() ? !has_members_store : !is_in_use) {
    return false;
  }
  // If different processes answer at the member's listed address and at `address`, prefer the
  // listed one. The process at `address` may run on a clone of the member's store.
  const Contact* const original = contacts_.find_at(listed.id, listed.address);
  const Hello* const rival = original == nullptr ? nullptr : original->present_answer();
  const bool is_listed_address_taken = rival != nullptr && rival->ring_id() == context_.ring_id();
  if (is_listed_address_taken && there->is_answered() && rival->process() != answer->process()) {
    return false;
  }
  const bool is_tried = original != nullptr && !original->is_pending();
  return is_in_use || (is_tried && there->is_answered());
}

void Members::review_aliases() {
  std::set<NodeId> aliases;
  for (const auto& [id, node] : context_.discovered) {
    const ListedMember* const listed = list().find_present(id);
    if (listed != nullptr && listed->address != node.address && is_alias(*listed, node.address)) {
      aliases.insert(id);
    }
  }
  aliases_ = std::move(aliases);
}

void Members::review_contacts() {
  const Hello own = compose();
  for (auto& [link, contact] : contacts_.all()) {
    contact.set_trusted(link == contact.node && identity_.trusts(contact));
    if (contact.update_stage()) {
      context_.host.on_open_changed(link);
    }
  }
  for (auto& [link, contact] : contacts_.all()) {
    if (contact.can_ask()) {
      ask(link, contact, own);
    }
  }
}

/// A node that has lost its store may have forgotten a Paxos vote on the member list, so proposers
/// do not rely on its promises. This function sets `remembers_votes`, which ends that, once half of
/// the members report the same list as this node has, and no accepted proposal. If the forgotten
/// vote had helped to decide a newer list, one of those members would have accepted or learned it.
void Members::review_memory() {
  if (state().remembers_votes || !list().exists()) {
    return;
  }
  const auto has_nothing_open = [this](const auto& one) {
    const Hello* const answer = one.second.is_trusted() ? one.second.present_answer() : nullptr;
    return answer != nullptr && answer->list.version == list().version && !answer->has_accepted;
  };
  const auto witnesses =
      static_cast<std::size_t>(std::ranges::count_if(contacts_.all(), has_nothing_open));
  const std::size_t voters = voters_of(context_).size();
  if (2 * witnesses >= voters || witnesses + 1 >= voters) {
    context_.state.remembers_votes = true;
    context_.host.save({});
  }
}

/// Until the ring has an agreed member list, adds each discovered node to the roster (the locally
/// known members) once that node has answered.
void Members::merge_discovered() {
  if (list().exists() || !context_.facts.is_versioned) {
    return;
  }
  for (const auto& [id, node] : context_.discovered) {
    const Contact* const contact =
        context_.host.find_in_roster(id) == nullptr ? contacts_.find_at(id, node.address) : nullptr;
    if (contact != nullptr && identity_.may_merge_with(*contact)) {
      context_.host.on_discovered(node.entry);
    }
  }
}

Hello Members::compose() const {
  const LocalFacts& facts = context_.facts;
  const bool lacks_id = context_.ring_id() == 0;
  const auto is_usable = [this](const auto& one) { return context_.host.is_responsive(one.first); };
  return {.clock = context_.host.next_stamp({}),
          .entry = context_.own,
          .address = context_.own_address,
          .store = context_.settings.store_name.substr(0, kAddressBytesMax),
          .list = {.version = list().version},
          .pending_id = state().pending_id,
          .held_address = state().held_address,
          .incarnation = facts.incarnation,
          .role = role(),
          .has_versions = lacks_id && identity_.has_versions(),
          .is_solo = lacks_id && facts.is_solo,
          .can_join = role() == Role::Outside && facts.is_store_ready &&
                      std::ranges::any_of(contacts_.all(), is_usable),
          .asks_to_join = asks_to_join_until_.has_value(),
          .has_accepted = state().accepted.exists(),
          .has_stale_seeds = notices_.find_stale_seed() != nullptr,
          .client_ports = context_.settings.client_ports};
}

/// Adds to `hello` what this node knows about the receiver. From `seen_process`, the receiver
/// learns whether this node reaches another process under the receiver's name.
void Members::address_to(Hello& hello, NodeId receiver, const Hello* theirs) const {
  const Contact* const member = contacts_.find(receiver);
  hello.receiver = receiver;
  const Hello* const seen =
      member != nullptr && is_dialing(receiver) ? member->present_answer() : nullptr;
  hello.seen_process =
      seen != nullptr && seen->ring_id() == context_.ring_id() ? seen->process() : 0;
  hello.admits = theirs != nullptr && admits(claim_of(*theirs)) && !traces_.refuses(*theirs);
  traces_.extend(hello, receiver, theirs);
  if (theirs != nullptr) {
    Profile& profile = hello.profile.emplace(context_.facts.profile);
    profile.store_held_at = identity_.store_held_at();
    profile.lists_receiver = list().find_present(receiver) != nullptr;
    if (hello.client_ports.reports_roles) {
      hello.add_flag(kReportsRolesFlag);
    }
    if (const EarlyCopyStage stage = context_.facts.early_copy;
        role() == Role::Outside && stage != EarlyCopyStage::Done) {
      hello.add_flag(stage == EarlyCopyStage::Copying ? kCopiesEarlyFlag : kLacksRoomFlag);
    }
    if (hello.client_ports.cluster.port != 0) {
      hello.add_flag(kClusterPortFlag);
      hello.cluster_port = hello.client_ports.cluster;
    }
  }
}

void Members::ask(NodeId link, Contact& contact, Hello hello) {
  address_to(hello, contact.node, contact.present_answer());
  hello.dialed = contact.address;
  if (hello.profile && !hello.profile->lists_receiver && link != contact.node &&
      role() == Role::Member) {
    hello.add_flag(kProbesFlag);
  }
  if (!contact.begin_hello(hash_of_changes(hello))) {
    return;
  }
  context_.host.send(link, hello,
                     [this, link, connection = contact.connection()](HelloResult result) {
                       on_answer(link, connection, result);
                     });
}

void Members::on_answer(NodeId link, std::uint64_t connection, HelloResult result) {
  Contact* const contact = contacts_.find(link);
  // An answer on an earlier connection says nothing about the process that is at the address now.
  if (contact == nullptr || contact->connection() != connection) {
    return;
  }
  if (result.hello != nullptr) {
    contacts_.on_reply(*contact, *result.hello);
    context_.facts = context_.host.facts();
    note_trace(*result.hello);
    // Check at once whether another host has replaced this node. The peer may know saved states
    // under this node's name that the local store lacks. If the replacement saved them, they must
    // not be taken as a sign that the local store was restored from a snapshot.
    identity_.review();
  } else if (result.is_refused) {
    contact->on_hello_refused();
  } else {
    contact->on_hello_lost();
    return;  // The Host implementation closes the connection.
  }
  // Decide at once whether to trust the process that has answered. Otherwise a new process at this
  // address would inherit the trust in the previous process until the next step().
  contact->set_trusted(link == contact->node && identity_.trusts(*contact));
  touch();
}

/// Returns the connections that the node needs: one to each present member, and a probe (a
/// connection for handshakes only) to each other address at which a member or a proposed member may
/// answer.
Directory Members::make_directory() const {
  Directory directory{.is_agreed = list().exists()};
  std::set<NodeId> links;
  const auto probe = [&](const RosterEntry& entry, const std::string& address) {
    const NodeId id = id_of(entry);
    const RosterEntry* const known = context_.host.find_in_roster(id);
    const bool is_in_use =
        known != nullptr && known->member_state != MemberState::Left && address_of(id) == address;
    if (!is_in_use && id != context_.self && links.insert(probe_link(id, address)).second) {
      directory.probes.push_back({probe_link(id, address), entry, address});
    }
  };
  for (const RosterEntry& entry : context_.host.roster()) {
    const NodeId id = id_of(entry);
    std::string address = address_of(id);
    if (id != context_.self && entry.member_state != MemberState::Left && !address.empty()) {
      directory.members.push_back({id, entry, std::move(address)});
    }
    if (aliases_.contains(id)) {
      probe(entry, list().find(id)->address);
    }
  }
  for (const auto& [id, node] : context_.discovered) {
    // Do not connect to a discovered node that has left the ring. There is one exception: the
    // roster (this node's table of known nodes) also says Left for a node that discovery once
    // reported but that the agreed member list never included. Such a node may still join.
    const RosterEntry* const known = context_.host.find_in_roster(id);
    const bool was_never_listed = list().exists() && list().find(id) == nullptr;
    if (known == nullptr || known->member_state != MemberState::Left || was_never_listed) {
      probe(node.entry, node.address);
    }
  }
  for (const auto& [id, request] : changes_.requests()) {
    if (request.change.kind == Change::Kind::Add) {
      probe(request.change.entry, request.change.address);
    }
  }
  return directory;
}

void Members::tick() {
  // Send new Hellos (handshake messages) if this node's settings have changed, whether it has data,
  // or the flushes and datacenter failovers that it knows of. The peers need the last two facts
  // when they check for cloned or restored stores.
  const LocalFacts facts = context_.host.facts();
  if (facts.profile != context_.facts.profile || facts.has_data != context_.facts.has_data ||
      facts.decisions != context_.facts.decisions) {
    touch();
  }
  contacts_.forget_callers_before(context_.environment.now() -
                                  (context_.settings.status_interval * kCallerIntervalsMax));
  for (auto& [link, contact] : contacts_.all()) {
    const Contact* const member = contacts_.find(contact.node);
    const bool leads_to_member =
        member != nullptr && member->is_open() && member->process() == contact.process();
    // Repeat the Hello in each status interval unless both sides are members. The receiver forgets
    // a non-member that stays silent, and with it any request of that node to join the ring.
    if (contact.link() == LinkState::Up && (!leads_to_member || role() != Role::Member)) {
      contact.repeat_hello();
      touch();
    }
  }
  log_notices();
}

/// Logs each operator notice once, when the notice has lasted for a status interval. A notice that
/// ends sooner is a normal part of a start or a membership change.
void Members::log_notices() {
  std::set<std::string> noticed;
  for (Notice& notice : notices_.all()) {
    if (notice.kind != Notice::Kind::Joining && noticed_.contains(notice.text) &&
        logged_.insert(notice.text).second) {
      context_.environment.log(base::LogLevel::Warning, "a host needs an operator's attention",
                               {{"problem", notice.text}});
    }
    noticed.insert(std::move(notice.text));
  }
  std::erase_if(logged_, [&](const std::string& text) { return !noticed.contains(text); });
  noticed_ = std::move(noticed);
}

bool Members::is_open(NodeId member) const {
  const Contact* const contact = contacts_.find(member);
  return contact != nullptr && contact->is_open();
}

bool Members::is_opening(NodeId member) const {
  const Contact* const contact = contacts_.find(member);
  return contact != nullptr && contact->link() == LinkState::Up &&
         (!contact->is_answered() ||
          context_.environment.now() - contact->connected_at() < context_.settings.status_interval);
}

bool Members::knows_of_ring_id() const {
  return context_.ring_id() != 0 || std::ranges::any_of(contacts_.all(), [](const auto& one) {
           const Hello* const answer = one.second.present_answer();
           return answer != nullptr && answer->ring_id() != 0 && answer->role != Role::Foreign;
         });
}

std::string Members::address_of(NodeId member) const {
  const ListedMember* const listed = list().find_present(member);
  if (listed != nullptr && !aliases_.contains(member)) {
    return listed->address;
  }
  return std::string(context_.discovered_address(member));
}

const Profile* Members::profile_of(NodeId member) const {
  if (member == context_.self) {
    return &context_.facts.profile;
  }
  const Contact* const contact = contacts_.find(member);
  const Hello* const answer = is_open(member) ? contact->present_answer() : nullptr;
  return answer != nullptr && answer->profile ? &*answer->profile : nullptr;
}

bool Members::is_dialing(NodeId member) const {
  const Contact* const contact = contacts_.find(member);
  return contact != nullptr && contact->address == address_of(member);
}

}  // namespace kvferry::convergence::members
