#include "ring/engine/state/roster.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/model/audit.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {

Roster::Roster(ring::RingOptions options, const ring::RingNode& self)
    : options_(std::move(options)), self_(id_of(entry_of(self))) {
  const RosterEntry entry = entry_of(self);
  KVF_CHECK(replace({{self_, {.entry = entry, .name = name_of(entry), .address = self.name}}}));
}

void Roster::reset() {
  Member self = own();
  self.entry.member_state = MemberState::Member;
  self.entry.joined = {};
  KVF_CHECK(replace({{self_, self}}));
}

base::Result<Roster::Change> Roster::configure(const ring::Ring& ring) {
  Members members{{self_, own()}};
  for (const ring::RingNode& node : ring.nodes()) {
    const RosterEntry entry = entry_of(node);
    members.try_emplace(id_of(entry), Member{.entry = entry, .name = name_of(entry)});
  }
  return replace(std::move(members));
}

/// Returns those of this node's hash ring positions that other nodes have owned for a while without
/// this node noticing. That happens if `entry` describes another member that has joined and left
/// unnoticed, or if it describes this node, which has left and rejoined. `is_unseen_term` says that
/// this node had not known of the join that `entry` records.
PlaceSet Roster::find_missed(const Members& members, const RosterEntry& entry,
                             bool is_unseen_term) const {
  const NodeId id = id_of(entry);
  if (!is_unseen_term || (id != self_ && entry.member_state == MemberState::Member)) {
    return {};
  }
  if (id == self_) {
    return layout_->owned();
  }
  const auto with_it = lay_out(members, id);
  return with_it ? layout_->owned().without((*with_it)->owned()) : PlaceSet();
}

base::Result<Roster::Change> Roster::merge(std::span<const RosterEntry> entries) {
  Members members = members_;
  PlaceSet missed;
  for (const RosterEntry& entry : entries) {
    const auto [place, is_new] =
        members.try_emplace(id_of(entry), Member{.entry = entry, .name = name_of(entry)});
    RosterEntry& known = place->second.entry;
    const bool is_unseen_term = is_new || entry.joined > known.joined;
    if (std::pair(entry.joined, entry.member_state) > std::pair(known.joined, known.member_state)) {
      known = entry;
    }
    missed.add(find_missed(members, entry, is_unseen_term));
  }
  return replace(std::move(members), 0, std::move(missed));
}

base::Result<Roster::Change> Roster::assign(const MemberList& list) {
  Members members = members_;
  PlaceSet missed;
  for (const ListedMember& listed : list.members) {
    const auto [place, is_new] =
        members.try_emplace(listed.id, Member{.name = name_of(listed.entry)});
    const RosterEntry known = std::exchange(place->second.entry, listed.entry);
    missed.add(find_missed(members, listed.entry, is_new || listed.entry.joined != known.joined));
  }
  // Keep an unlisted node as Left instead of erasing it, because running operations may look it up.
  for (auto& [id, member] : members) {
    member.entry.member_state =
        list.find(id) == nullptr ? MemberState::Left : member.entry.member_state;
  }
  return replace(std::move(members), hash_bytes(encode(list.version)), std::move(missed));
}

/// Builds the layout of the present members, and of the node `extra` even if it is leaving or has
/// left.
base::Result<std::shared_ptr<const Layout>> Roster::lay_out(const Members& members,
                                                            NodeId extra) const {
  std::vector<RosterEntry> active;
  for (const auto& [id, member] : members) {
    if (member.entry.member_state == MemberState::Member || id == extra) {
      active.push_back(member.entry);
    }
  }
  return Layout::make(options_, active, members.at(self_).entry);
}

base::Result<std::shared_ptr<const Layout>> Roster::lay_out_with(const RosterEntry& entry) const {
  Members members = members_;
  members.try_emplace(id_of(entry), Member{.entry = entry});
  return lay_out(members, id_of(entry));
}

base::Result<std::shared_ptr<const Layout>> Roster::lay_out_without(NodeId member) const {
  Members members = members_;
  members.at(member).entry.member_state = MemberState::Left;
  return lay_out(members, 0);
}

base::Result<Roster::Change> Roster::replace(Members members, std::uint64_t hash, PlaceSet missed) {
  KVF_AUDIT(members.contains(self_));
  if (hash == 0) {
    for (const auto& [id, member] : members) {
      hash = hash_bytes(encode(member.entry), hash);
    }
  }
  const bool is_changed = hash != hash_;
  if (is_changed) {
    auto layout = lay_out(members, 0);
    if (!layout) {
      return std::move(layout).error();
    }
    if (layout_ == nullptr || (*layout)->hash() != layout_->hash()) {
      layout_ = std::move(layout).value();
    }
  }
  members_ = std::move(members);
  hash_ = hash;
  others_.clear();
  for (const auto& [id, member] : members_) {
    if (id != self_ && member.entry.member_state != MemberState::Left) {
      others_.push_back(id);
    }
  }
  return Change{.is_changed = is_changed, .missed = std::move(missed)};
}

bool Roster::has_lost_rack() const {
  const std::string& datacenter = own().entry.datacenter;
  const auto has_member = [&](const std::string& rack) {
    return std::ranges::any_of(members_, [&](const auto& member) {
      const RosterEntry& entry = member.second.entry;
      return entry.member_state == MemberState::Member && entry.datacenter == datacenter &&
             entry.rack == rack;
    });
  };
  return std::ranges::any_of(members_, [&](const auto& member) {
    const RosterEntry& entry = member.second.entry;
    return entry.member_state != MemberState::Member && entry.datacenter == datacenter &&
           !has_member(entry.rack);
  });
}

const Roster::Member* Roster::find(NodeId id) const {
  const auto member = members_.find(id);
  return member == members_.end() ? nullptr : &member->second;
}

std::vector<RosterEntry> Roster::entries() const {
  std::vector<RosterEntry> entries;
  entries.reserve(members_.size());
  for (const auto& [id, member] : members_) {
    entries.push_back(member.entry);
  }
  return entries;
}

}  // namespace kvferry::convergence
