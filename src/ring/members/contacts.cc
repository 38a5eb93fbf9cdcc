#include "ring/members/contacts.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::members {

NodeId probe_link(NodeId node, std::string_view address) {
  return hash_bytes(address, node);
}

void Contacts::follow(std::span<const Destination> links) {
  std::map<NodeId, Contact> next;
  for (const Destination& destination : links) {
    Contact* const known = find(destination.link);
    if (known != nullptr && known->address == destination.address) {
      next[destination.link] = *known;
      continue;
    }
    const NodeId node = id_of(destination.entry);
    Contact& contact = next[destination.link] = {
        .node = node, .address = destination.address, .connection = ++connections_};
    // The member's connection and its probe may have exchanged their addresses.
    if (const Contact* const before = find_at(node, destination.address)) {
      contact.answer = before->answer;
    }
  }
  contacts_ = std::move(next);
}

bool Contacts::on_link(NodeId link, LinkState state, base::SteadyTime now) {
  Contact* const contact = find(link);
  if (contact != nullptr) {
    contact->link = state;
    contact->connected_at = now;
    contact->connection = ++connections_;
    contact->is_answered = contact->is_asking = contact->is_open = false;
    contact->must_ask = true;
  }
  return contact != nullptr;
}

void Contacts::on_reply(Contact& contact, const Hello& hello) {
  contact.is_answered = true;
  contact.is_earlier_release = false;
  if (!hello.list.members.empty() || contact.process != hello.process()) {
    contact.offered = hello.list.members.empty() ? MemberList() : hello.list;
  }
  // Requests and replies travel on different connections, and may overtake each other.
  if (!contact.answer || contact.answer->process() != hello.process() ||
      contact.answer->clock < hello.clock) {
    contact.answer = hello;
    contact.answer->list.members.clear();
  }
  contact.process = hello.process();
  std::erase_if(callers_,
                [&](const Caller& one) { return one.hello.process() == hello.process(); });
}

bool Contacts::on_request(const Hello& hello, base::SteadyTime now) {
  const NodeId sender = id_of(hello.entry);
  bool is_known = false;
  for (auto& [link, contact] : contacts_) {
    if (contact.node == sender && contact.answer && contact.process == hello.process()) {
      is_known = true;
      if (contact.answer->clock < hello.clock) {
        // The first request on a connection admits no node, so only a reply can revoke admission.
        const bool admits = contact.answer->admits || hello.admits;
        contact.answer = hello;
        contact.answer->list.members.clear();
        contact.answer->admits = admits;
      }
    }
  }
  if (!is_known) {
    std::erase_if(callers_, [&](const Caller& one) {
      return one.hello.entry == hello.entry && one.hello.address == hello.address;
    });
    callers_.push_back({hello, now});
    callers_.back().hello.list.members.clear();
  }
  if (callers_.size() > kCallersMax) {
    callers_.pop_front();
  }
  return is_known;
}

void Contacts::note_dialed(const std::string& address) {
  if (!address.empty() && !was_dialed_at(address)) {
    dialed_.push_back(address);
  }
  if (dialed_.size() > kCallersMax) {
    dialed_.pop_front();
  }
}

void Contacts::forget_callers_before(base::SteadyTime time) {
  std::erase_if(callers_, [time](const Caller& caller) { return caller.heard_at < time; });
}

Contact* Contacts::find(NodeId link) {
  const auto found = contacts_.find(link);
  return found == contacts_.end() ? nullptr : &found->second;
}

const Contact* Contacts::find(NodeId link) const {
  const auto found = contacts_.find(link);
  return found == contacts_.end() ? nullptr : &found->second;
}

const Contact* Contacts::find_at(NodeId node, std::string_view address) const {
  const Contact* const member = find(node);
  return member != nullptr && member->address == address ? member : find(probe_link(node, address));
}

bool Contacts::was_dialed_at(std::string_view address) const {
  return std::ranges::find(dialed_, address) != dialed_.end();
}

}  // namespace kvferry::convergence::members
