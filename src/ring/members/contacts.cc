#include "ring/members/contacts.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::members {

NodeId probe_link(NodeId node, std::string_view address) {
  return hash_bytes(address, node);
}

void Contact::on_link(LinkState state, std::uint64_t connection, base::SteadyTime now) {
  // A different process may be behind a new connection, so the contact is closed until the peer has
  // answered a new Hello.
  stage_ = state == LinkState::Up ? Stage::Connected : Stage::Down;
  link_ = state;
  connected_at_ = now;
  connection_ = connection;
  is_asking_ = false;
  repeat_hello();
}

bool Contact::begin_hello(std::uint64_t hash) {
  KVF_CHECK(can_ask());
  is_asking_ = std::exchange(told_, hash) != hash;
  return is_asking_;
}

void Contact::keep(const Hello& hello) {
  answer_ = hello;
  answer_id_ = id_of(hello.entry);
  answer_->list.members.clear();
  drop_withdrawn_offer();
}

/// A peer's Hello may offer its list of the ring's members for this node to adopt. This discards
/// the offered list if the peer now reports an older version. A peer goes back to an older list
/// when an operator makes it discard its data in favor of another member's.
void Contact::drop_withdrawn_offer() {
  if (answer_ && offered_.version > answer_->list.version) {
    forget_offer();
  }
}

void Contact::on_hello_answered(const Hello& reply) {
  KVF_CHECK(stage_ != Stage::Down);
  stage_ = std::max(stage_, Stage::Answered);
  is_asking_ = false;
  if (!reply.list.members.empty() || process_ != reply.process()) {
    offered_ = reply.list.members.empty() ? MemberList() : reply.list;
  }
  // Keep only the peer's newest Hello. Its requests and its replies travel on different
  // connections, and may overtake each other.
  if (!answer_ || answer_->process() != reply.process() || answer_->clock < reply.clock) {
    keep(reply);
  } else if (reply.clock < answer_->clock) {
    drop_withdrawn_offer();
  }
  process_ = reply.process();
}

void Contact::on_hello_refused() {
  KVF_CHECK(stage_ != Stage::Down);
  stage_ = std::max(stage_, Stage::Answered);
  is_asking_ = false;
  answer_.reset();
  process_ = 0;
}

bool Contact::on_request(const Hello& request) {
  // Any process can connect under a member's name, but only the member answers at the member's
  // address. Accept the request only from the process that has answered there.
  if (!answer_ || process_ != request.process()) {
    return false;
  }
  if (answer_->clock < request.clock) {
    // `admits` says that the peer accepts this node's messages. The first Hello that the peer sends
    // as a request on a connection never has the flag, even if the peer does accept them. A request
    // may therefore set the stored flag, but only a reply may clear it.
    Hello newer = request;
    newer.admits = answer_->admits || request.admits;
    keep(newer);
  }
  return true;
}

bool Contact::update_stage() {
  if (!is_answered()) {
    return false;
  }
  const Stage next = is_trusted_ && answer_ && answer_->admits ? Stage::Open : Stage::Answered;
  return std::exchange(stage_, next) != next;
}

void Contacts::follow(std::span<const Destination> links) {
  std::map<NodeId, Contact> next;
  for (const Destination& destination : links) {
    next.erase(destination.link);  // If a link is listed twice, the later address wins.
    const Contact* const known = find(destination.link);
    if (known != nullptr && known->address == destination.address) {
      next.emplace(destination.link, *known);
      continue;
    }
    const NodeId node = id_of(destination.entry);
    // Let the new contact inherit the last Hello that came from this address. The address may have
    // moved between two contacts of the same member: its regular connection, and an extra
    // connection that tests a candidate address.
    const Contact* const before = find_at(node, destination.address);
    next.try_emplace(destination.link, node, destination.address, ++connections_,
                     before == nullptr ? nullptr : before->answer());
  }
  contacts_ = std::move(next);
}

bool Contacts::on_link(NodeId link, LinkState state, base::SteadyTime now) {
  Contact* const contact = find(link);
  if (contact != nullptr) {
    contact->on_link(state, ++connections_, now);
  }
  return contact != nullptr;
}

void Contacts::on_reply(Contact& contact, const Hello& hello) {
  contact.on_hello_answered(hello);
  std::erase_if(callers_,
                [&](const Caller& one) { return one.hello.process() == hello.process(); });
}

bool Contacts::on_request(const Hello& hello, base::SteadyTime now) {
  const NodeId sender = id_of(hello.entry);
  if (hello.ring_id() == 0 && !hello.has_versions && !has_called_empty(hello.process())) {
    empty_callers_.push_back(hello.process());
  }
  if (empty_callers_.size() > kCallersMax) {
    empty_callers_.pop_front();
  }
  bool is_known = false;
  for (auto& [link, contact] : contacts_) {
    if (contact.node == sender && contact.on_request(hello)) {
      is_known = true;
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

bool Contacts::has_called_empty(std::uint32_t process) const {
  return std::ranges::count(empty_callers_, process) != 0;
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
