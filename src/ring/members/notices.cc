#include "ring/members/notices.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <set>
#include <utility>

namespace kvferry::convergence::members {
namespace {

using Kind = Notice::Kind;

/// Builds a notice for operators. `text` continues a sentence that begins with the node's name and
/// address.
Notice notice_of(Kind kind, std::string node, std::string address, std::string_view text) {
  std::string subject = address.empty() ? node : fmt::format("{} at {}", node, address);
  return {kind, std::move(node), std::move(address), fmt::format("{} {}", subject, text)};
}

Notice notice_of(Kind kind, const RosterEntry& entry, std::string address, std::string_view text) {
  Notice notice = notice_of(kind, name_of(entry), std::move(address), text);
  notice.tokens = tokens_of(entry);
  return notice;
}

/// Returns the notice for a node whose store belongs to another ring than its seeds. The node
/// cannot tell whether the store or the seeds are wrong, so the advice that erases nothing comes
/// first.
std::string foreign_store_text(std::string_view store) {
  return fmt::format(
      "has the store of another ring than its seeds name ({}), which it neither uses nor changes; "
      "correct its seeds if they are wrong, and otherwise stop that node, give it an empty store "
      "and start it again",
      store);
}

constexpr std::string_view kClaimedText =
    "is called as a member of a ring, but its seeds name no other member, so it refuses requests; "
    "correct its seeds, or if it should be a ring of its own, remove it from that ring and restart "
    "it";

constexpr std::string_view kReplacedText =
    "has been replaced by another host, and stays out of the ring; stop it, or to give it its "
    "place back, stop its successor and run `kvferry ring join` on it";

/// Returns the operator's notice about a peer that knows of a member list, a FLUSHALL or FLUSHDB,
/// or a datacenter failover of which other members know nothing. The text advises emptying that
/// peer's store only if `has_majority` says that those other members are a majority, because only a
/// majority can tell that the peer is wrong.
std::string lone_decision_text(bool has_majority) {
  return fmt::format(
      "has a list of members, a flush or a failover that other members lack, so this node takes "
      "nothing from it; if that lasts, {}",
      has_majority
          ? "stop that node, give it an empty store and start it again"
          : "check that the members reach each other, and follow their `kvferry ring status`");
}

/// Describes a node whose links to all others have the state `fault`.
std::string_view own_tls_text(LinkState fault) {
  if (fault == LinkState::LacksTls) {
    return "uses peer TLS, but the nodes that it reaches run without it; give them TLS too with "
           "`kvferry ring init --update DIR --tls` and kvferry-deploy, or remove its peer_tls "
           "settings";
  }
  if (fault == LinkState::RequiresTls) {
    return "connects without TLS, which the nodes that it reaches require; give it their peer_tls "
           "settings and a certificate of their CA";
  }
  return "fails the TLS handshake with all nodes that it reaches, so its own certificate has "
         "probably expired, or has another CA; see its log, and renew that certificate";
}

/// Describes a peer whose link has the state `fault`.
std::string_view peer_tls_text(LinkState fault) {
  if (fault == LinkState::LacksTls) {
    return "runs without the peer TLS that this node uses; give it the same peer_tls settings and "
           "a certificate of the same CA";
  }
  if (fault == LinkState::RequiresTls) {
    return "requires peer TLS, but this node connects without it; give all nodes TLS with `kvferry "
           "ring init --update DIR --tls` and kvferry-deploy, or remove that node's peer_tls "
           "settings";
  }
  return "fails the TLS handshake with this node; see both logs, and renew the certificate that "
         "has expired or has another CA";
}

/// Returns the name of `entry`, or else the name with which the node has answered. Either argument
/// may be null.
std::string name_in_notice(const RosterEntry* entry, const Hello* answer) {
  if (entry != nullptr) {
    return name_of(*entry);
  }
  return answer == nullptr ? "the node" : name_of(answer->entry);
}

}  // namespace

std::string Notices::advise_outsider() const {
  const ListedMember* member = find_member_at(context_.list(), context_.own_address);
  if (member == nullptr) {
    member = find_member_at(context_.list(), identity_.store_held_at());
  }
  if (member == nullptr) {
    return "is not a member yet; run `kvferry ring add` on a member";
  }
  return fmt::format(
      "is not a member, but has the address or the store of {}; correct the datacenter, rack and "
      "tokens in its file, or remove that member and run `kvferry ring add`",
      name_of(member->entry));
}

std::optional<LinkState> Notices::find_own_tls_fault() const {
  std::set<LinkState> faults;
  std::optional<LinkState> repeated;
  for (const auto& [link, contact] : contacts_.all()) {
    if (contact.is_answered()) {
      return std::nullopt;
    }
    if (link == contact.node && is_tls_fault(contact.link()) &&
        !faults.insert(contact.link()).second) {
      repeated = contact.link();
    }
  }
  return repeated;
}

std::optional<Notice> Notices::about_self() const {
  const auto own = [this](Kind kind, std::string_view text) {
    return notice_of(kind, context_.own, context_.own_address, text);
  };
  const ListedMember* const listed = context_.list().find(context_.self);
  if (traces_.is_outvoted() && context_.role == Role::Foreign) {
    return own(Kind::ForeignStore, traces_.describe_dispute(true));
  }
  if (const std::optional<LinkState> fault = find_own_tls_fault()) {
    return own(Kind::Tls, own_tls_text(*fault));
  }
  switch (context_.role) {
    case Role::Foreign:
      return own(Kind::ForeignStore, foreign_store_text(context_.settings.store_name));
    case Role::Replaced:
      return own(Kind::Replaced, kReplacedText);
    case Role::Unconfirmed:
      if (listed == nullptr) {
        return own(Kind::Proposed, kClaimedText);
      }
      return own(Kind::Proposed,
                 fmt::format("has not been reached at {}, where the ring lists that member; if it "
                             "is a replacement, run `kvferry ring add` on a member",
                             listed->address));
    case Role::Outside:
      if (listed == nullptr) {
        return own(Kind::Proposed, advise_outsider());
      }
      break;
    case Role::Member:
      break;
  }
  return std::nullopt;
}

std::optional<Notice> Notices::about(const Contact& contact) const {
  const RosterEntry* const known = context_.host.find_in_roster(contact.node);
  const auto discovered = context_.discovered.find(contact.node);
  const Hello* const answer = contact.is_answered() ? contact.answer() : nullptr;
  const auto there = [&](Kind kind, std::string_view text) {
    const RosterEntry* entry =
        discovered != context_.discovered.end() ? &discovered->second.entry : known;
    return notice_of(kind, name_in_notice(entry, answer), contact.address, text);
  };
  if (is_tls_fault(contact.link())) {
    return there(Kind::Tls, peer_tls_text(contact.link()));
  }
  if (contact.has_refused()) {
    return there(Kind::Stranger, kOutdatedText);
  }
  if (answer == nullptr) {
    return std::nullopt;
  }
  if ((traces_.refuses(*answer) || answer->is_outvoted()) && answer->role != Role::Replaced) {
    return there(Kind::ForeignStore, traces_.describe_dispute(false));
  }
  if (answer->role == Role::Foreign) {
    return there(Kind::ForeignStore, foreign_store_text(answer->store));
  }
  if (answer->role == Role::Unconfirmed && !answer->list.exists()) {
    return there(Kind::Stranger, kClaimedText);
  }
  const bool has_own_data = answer->is_solo && context_.ring_id() != 0;
  if (identity_.is_stranger(contact) || has_own_data) {
    return there(Kind::Stranger,
                 fmt::format("belongs to another ring, with its store in {}; correct the seeds, or "
                             "stop that node and give it an empty store",
                             answer->store));
  }
  // Report a node that answers under a wrong name only if it does so at a member's own address.
  // add_proposals() reports the same problem for the address of a host that is to be added.
  if (id_of(answer->entry) != contact.node && contacts_.find(contact.node) == &contact) {
    return there(Kind::Settings,
                 fmt::format("answers as {}; correct the datacenter, rack and tokens in its file "
                             "and restart it, or correct the seeds if it has moved",
                             name_of(answer->entry)));
  }
  if (answer->role == Role::Replaced) {
    return there(Kind::Replaced, kReplacedText);
  }
  if (traces_.judge_decisions_of(*answer) == DecisionVerdict::Contradicted) {
    return there(Kind::ForeignStore, lone_decision_text(context_.facts.has_data));
  }
  return std::nullopt;
}

std::optional<Notice> Notices::about(const Hello& caller) const {
  const auto there = [&](Kind kind, std::string_view text) {
    return notice_of(kind, caller.entry, caller.address, text);
  };
  if (traces_.refuses(caller) && caller.role != Role::Replaced) {
    return there(Kind::ForeignStore, traces_.describe_dispute(false));
  }
  if (caller.role == Role::Foreign) {
    return there(Kind::ForeignStore, foreign_store_text(caller.store));
  }
  if (caller.ring_id() != context_.ring_id()) {
    return caller.ring_id() == 0 && !caller.has_versions
               ? std::nullopt
               : std::optional(there(Kind::Stranger,
                                     "belongs to another ring and calls this one, "
                                     "which ignores it; stop it, or correct its seeds"));
  }
  if (caller.role == Role::Replaced) {
    return there(Kind::Replaced, kReplacedText);
  }
  // Decide whether to report the node that has connected to this one (`caller`) as a new host that
  // wants to join. An Unconfirmed caller is always reported. An outsider at a member's address is
  // not, because that address gets its own notice, and neither is a former member that still has
  // its old store. A new host that only reuses a former member's name and tokens is reported.
  const bool is_new_host =
      context_.list().find(id_of(caller.entry)) == nullptr || caller.held_address.empty();
  const bool is_newcomer = caller.role == Role::Outside && is_new_host &&
                           find_member_at(context_.list(), caller.address) == nullptr;
  if (caller.role == Role::Unconfirmed || is_newcomer) {
    return there(Kind::Proposed,
                 "calls this ring and is not a member; add it with `kvferry ring add`, or stop it");
  }
  return std::nullopt;
}

void Notices::add_proposals(std::vector<Notice>& notices) const {
  std::vector<Change> changes;
  for (const auto& [id, request] : changes_.requests()) {
    changes.push_back(request.change);
  }
  if (context_.facts.is_versioned && context_.role == Role::Member) {
    std::ranges::move(changes_.find_discovered(), std::back_inserter(changes));
  }
  for (const Change& change : changes) {
    const std::string name = name_of(change.entry);
    const bool is_reported = std::ranges::any_of(notices, [&](const Notice& notice) {
      return notice.node == name && notice.address == change.address;
    });
    if (change.kind == Change::Kind::Add && !is_reported) {
      if (const std::string_view work = changes_.awaited_work(change); !work.empty()) {
        notices.push_back(notice_of(Kind::Joining, change.entry, change.address, work));
        continue;
      }
      const std::string cause = changes_.obstacle(change);
      notices.push_back(notice_of(
          Kind::Proposed, change.entry, change.address,
          cause.empty() ? "is about to become a member"
                        : "is proposed as a member and counts in no quorum, because " + cause));
    }
  }
}

const ListedMember* Notices::find_stale_seed() const {
  const auto is_stale = [this](const ListedMember& member) {
    const std::string_view address = context_.discovered_address(member.id);
    if (member.has_left()) {
      // A seed that still names a departed member is a problem only with in-memory stores. They
      // forget the member list, so after a restart of all nodes the ring would wait for that
      // member.
      return !address.empty() && context_.facts.is_volatile;
    }
    return member.id != context_.self &&
           (address.empty() || std::ranges::count(member.former_addresses, address) != 0);
  };
  const auto found = std::ranges::find_if(context_.list().members, is_stale);
  return found == context_.list().members.end() || context_.role != Role::Member ? nullptr
                                                                                 : &*found;
}

void Notices::add_stale_seeds(std::vector<Notice>& notices) const {
  constexpr std::string_view kAdvice =
      "update them, because a node that starts with an empty store has nothing else";
  if (const ListedMember* const member = find_stale_seed()) {
    notices.push_back(notice_of(
        Kind::StaleSeeds, name_of(context_.own), context_.own_address,
        fmt::format("has seeds that {} {} at {}; {}", member->has_left() ? "still name" : "lack",
                    name_of(member->entry), member->address, kAdvice)));
  }
  for (const auto& [link, contact] : contacts_.all()) {
    if (contact.is_open() && contact.answer() != nullptr && contact.answer()->has_stale_seeds) {
      notices.push_back(
          notice_of(Kind::StaleSeeds, name_of(contact.answer()->entry), contact.address,
                    fmt::format("has seeds that differ from the list of members; {}", kAdvice)));
    }
  }
}

std::vector<Notice> Notices::all() const {
  std::vector<Notice> notices;
  if (std::optional<Notice> own = about_self()) {
    notices.push_back(std::move(*own));
  }
  // A node that is shut out of the ring reports only itself, because from its point of view the
  // real members look like the wrong hosts.
  if (context_.is_excluded() || find_own_tls_fault()) {
    return notices;
  }
  for (const auto& [link, contact] : contacts_.all()) {
    if (std::optional<Notice> notice = about(contact)) {
      notices.push_back(std::move(*notice));
    }
  }
  add_proposals(notices);
  for (const Caller& caller : contacts_.callers()) {
    const auto is_joining = [name = name_of(caller.hello.entry)](const Notice& one) {
      return one.kind == Kind::Joining && one.node == name;
    };
    if (std::optional<Notice> notice = about(caller.hello);
        notice && std::ranges::none_of(notices, is_joining)) {
      notices.push_back(std::move(*notice));
    }
  }
  add_stale_seeds(notices);
  return notices;
}

Obstacle Notices::obstacle() const {
  if (const std::optional<Notice> own = about_self()) {
    return Obstacle::of(*own);
  }
  for (const auto& [link, contact] : contacts_.all()) {
    // `contact` is a connection to a member, or to a host that is to be added. Report its problem
    // only if its node id is that of a member that cannot be used at present. A host that is to be
    // added therefore counts only if it is to replace such a member.
    const Contact* const member = contacts_.find(contact.node);
    const std::optional<Notice> notice =
        member == nullptr || member->is_open() ? std::nullopt : about(contact);
    if (notice && (notice->kind != Kind::Replaced || link == contact.node)) {
      return Obstacle::of(*notice);
    }
  }
  for (const auto& [id, request] : changes_.requests()) {
    if (request.change.kind != Change::Kind::Add) {
      if (std::string cause = changes_.obstacle(request.change); !cause.empty()) {
        return {.text = std::move(cause)};
      }
    }
  }
  if (changes_.can_make_first_list()) {
    return {.text = "the members are drawing the ring's id; wait a moment", .is_passing = true};
  }
  return {};
}

Condition Notices::condition_at(NodeId member) const {
  const Contact* const contact = contacts_.find(member);
  const std::optional<Notice> notice = contact == nullptr ? std::nullopt : about(*contact);
  if (notice && notice->kind == Kind::ForeignStore) {
    return Condition::Foreign;
  }
  if (notice && notice->kind == Kind::Settings) {
    return Condition::Mismatched;
  }
  return notice && notice->kind == Kind::Stranger ? Condition::Stranger : Condition::Down;
}

}  // namespace kvferry::convergence::members
