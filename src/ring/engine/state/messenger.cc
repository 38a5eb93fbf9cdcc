#include "ring/engine/state/messenger.h"

#include <algorithm>
#include <array>

#include "ring/engine/state/local_state.h"
#include "ring/engine/state/peers.h"
#include "ring/engine/state/silence_watch.h"
#include "ring/engine/state/status_schedule.h"
#include "ring/engine/state/validation.h"

namespace kvferry::convergence {
namespace {

/// A message buffer that has grown beyond this size is freed instead of reused.
constexpr std::size_t kMessageBytesKept = std::size_t{256} << 10;

}  // namespace

bool Messenger::may_send(NodeId peer, MessageType type) const {
  return type == MessageType::Status || peers_.is_up(peer);
}

base::Millis Messenger::timeout_of(NodeId peer, MessageType type) const {
  const Settings& settings = node_.settings;
  if (channel_of(type) == Channel::Repair || type == MessageType::Flush) {
    return settings.repair_timeout;
  }
  const Peer* const known = peers_.find(peer);
  const base::Millis timeout =
      known != nullptr && known->is_local ? settings.local_timeout : settings.remote_timeout;
  return type == MessageType::Status ? std::max(timeout, settings.status_interval) : timeout;
}

/// Returns the epoch (the timestamp of the last FLUSHALL) for a message's header. The receiver
/// accepts the message only if its own epoch is equal. For messages that compare key versions
/// between replicas, a hash of the applied FLUSHDBs is mixed in. FLUSHDB erases values but leaves
/// their versions, so a replica that has missed one would otherwise find equal versions and
/// conclude that it is up to date.
Stamp Messenger::epoch_for(NodeId peer, MessageType type) const {
  using enum MessageType;
  Stamp epoch = state_.epoch();
  const bool compares =
      type == Read || type == Prepare || type == Digests || type == Inspect || type == Survey;
  // Mix the hash of the applied FLUSHDBs into the header only if both nodes are members. A node
  // that only forwards its clients' requests has no keys to flush, and the members ignore its
  // status.
  const auto are_members = [&] {
    const Roster::Member* const member = node_.roster.find(peer);
    return member != nullptr && member->entry.member_state != MemberState::Left &&
           !node_.roster.has_left();
  };
  if (compares && are_members() && node_.settings.has(Safeguard::EqualFlushStamps)) {
    epoch.time ^= node_.applied_flushes.hash();
  }
  return epoch;
}

void Messenger::begin_message(std::string& bytes, NodeId peer, MessageType type) const {
  if (bytes.capacity() > kMessageBytesKept) {
    std::string().swap(bytes);
  }
  bytes.clear();
  Encoder(bytes).put(Envelope{.sender = self_, .epoch = epoch_for(peer, type)});
}

void Messenger::transmit(NodeId peer, MessageType type, std::string_view payload,
                         Network::ReplyHandler on_reply) {
  if (channel_of(type) != Channel::Repair) {
    silence_.on_sent(peer);
  }
  if (type != MessageType::Status) {
    schedule_.watch(peer);
  }
  const base::Millis timeout =
      std::min(timeout_of(peer, type) + transfer_time(payload.size()) +
                   node_.timeouts.pause_of(peer, node_.environment.now()),
               std::max(timeout_of(peer, type), node_.settings.repair_timeout));
  if (node_.network.send(peer, type, payload, timeout, on_reply)) {
    count_bytes(type, payload.size());
  } else {
    on_reply(std::string_view());
  }
}

void Messenger::note_end(NodeId peer, MessageType type, bool has_replied) {
  if (channel_of(type) != Channel::Repair) {
    silence_.on_ended(peer, has_replied);
  }
}

bool Messenger::open_reply(NodeId peer, MessageType type, std::string_view& payload) {
  if (payload.empty()) {
    return false;
  }
  count_bytes(type, payload.size());
  Decoder decoder(payload);
  Envelope envelope;
  if (!decoder.get(envelope)) {
    report_malformed(type);
    return false;
  }
  if (envelope.sender != peer) {
    if (malformed_throttle_.allows(node_.environment.now())) {
      node_.log(base::LogLevel::Error,
                "the node at this member's address has another datacenter, rack or tokens; "
                "compare the seeds with its own file",
                {{"node", node_.name(peer)}});
    }
    return false;
  }
  payload = decoder.rest();
  return accepts_epoch(type, envelope);
}

bool Messenger::accepts_epoch(MessageType type, const Envelope& envelope) {
  if (type == MessageType::Flush) {
    node_.clock.observe(envelope.epoch);
  }
  if (envelope.epoch == epoch_for(envelope.sender, type) || type == MessageType::Status ||
      type == MessageType::Flush) {
    return true;
  }
  node_.announce();
  return false;
}

void Messenger::count_bytes(MessageType type, std::size_t bytes) {
  if (type == MessageType::Digests) {
    node_.counters.digest_bytes += bytes;
  } else if (type == MessageType::List) {
    node_.counters.listing_bytes += bytes;
  } else if (type == MessageType::Fetch) {
    node_.counters.value_bytes += bytes;
  }
}

void Messenger::report_malformed(MessageType type, std::string_view problem) {
  ++node_.counters.malformed_messages;
  if (malformed_throttle_.allows(node_.environment.now())) {
    node_.log(base::LogLevel::Warning, "ignoring a malformed message from another node",
              {{"type", std::to_string(static_cast<int>(type))},
               {"problem", problem.empty() ? "it does not have the fields of its type" : problem},
               {"suppressed", std::to_string(malformed_throttle_.suppressed())}});
  }
}

std::string Messenger::compose_hello(const members::Hello& hello) const {
  return encode(Envelope{.sender = self_, .epoch = members::kHelloEpoch}) + encode(hello);
}

std::optional<members::Hello> Messenger::take_hello(std::string_view body) {
  base::Result<members::Hello> hello = members::parse_hello(body);
  if (!hello) {
    report_malformed(MessageType::Hello, hello.error().text());
    return std::nullopt;
  }
  return std::move(hello).value();
}

void Messenger::greet(NodeId link, const members::Hello& hello,
                      base::Callback<void(members::HelloResult)> done) {
  Network::ReplyHandler on_reply =
      [this, link, done = std::move(done)](std::optional<std::string_view> payload) mutable {
        if (payload && payload->empty()) {
          done({.is_refused = true});
          return;
        }
        Decoder decoder(payload.value_or(""));
        Envelope envelope;
        const std::optional<members::Hello> reply =
            payload ? take_hello(decoder.get(envelope) ? decoder.rest() : "") : std::nullopt;
        if (!reply) {
          node_.network.reset(link);
        }
        done({.hello = reply ? &*reply : nullptr});
      };
  if (!node_.network.send(link, MessageType::Hello, compose_hello(hello),
                          timeout_of(link, MessageType::Status), on_reply)) {
    node_.environment.after(base::Millis(0),
                            [fail = std::move(on_reply)]() mutable { fail(std::nullopt); });
  }
}

template <typename Request>
void Messenger::dispatch(NodeId sender, std::string_view body, Responder respond) {
  Request request;
  if (!decode(body, request) || !is_valid(request, node_.settings.segment_bits)) {
    report_malformed(Request::kType);
    respond({});
    return;
  }
  handler_.serve(
      sender, std::move(request),
      [this, sender, respond = std::move(respond)](typename Request::Reply* reply) mutable {
        respond(reply == nullptr ? std::string_view()
                                 : compose(reply_bytes_, sender, Request::kType, *reply));
      });
}

void Messenger::on_request(MessageType type, std::string_view payload, Responder respond) {
  Decoder decoder(payload);
  Envelope envelope;
  const bool has_envelope = decoder.get(envelope);
  if (has_envelope && envelope.epoch == members::kHelloEpoch) {
    const std::optional<members::Hello> hello = take_hello(decoder.rest());
    respond(hello ? compose_hello(handler_.greet(*hello)) : std::string());
    return;
  }
  const bool is_known = type >= MessageType::Status && type <= MessageType::Stage &&
                        type != MessageType::Log && type != MessageType::Hello;
  if (!is_known || !has_envelope) {
    report_malformed(type);
    respond({});
    return;
  }
  if (!accepts_epoch(type, envelope)) {
    respond({});
    return;
  }
  using Dispatch = void (Messenger::*)(NodeId, std::string_view, Responder);
  static constexpr std::array<Dispatch, 22> kByType = {&Messenger::dispatch<Status>,
                                                       &Messenger::dispatch<Put>,
                                                       &Messenger::dispatch<Read>,
                                                       &Messenger::dispatch<Submit>,
                                                       &Messenger::dispatch<Prepare>,
                                                       &Messenger::dispatch<Accept>,
                                                       &Messenger::dispatch<Fetch>,
                                                       &Messenger::dispatch<Hint>,
                                                       &Messenger::dispatch<Purge>,
                                                       &Messenger::dispatch<Digests>,
                                                       &Messenger::dispatch<List>,
                                                       &Messenger::dispatch<Inspect>,
                                                       &Messenger::dispatch<Flush>,
                                                       nullptr,
                                                       &Messenger::dispatch<Survey>,
                                                       &Messenger::dispatch<Forward>,
                                                       &Messenger::dispatch<Browse>,
                                                       &Messenger::dispatch<Export>,
                                                       &Messenger::dispatch<Describe>,
                                                       &Messenger::dispatch<members::Proposal>,
                                                       nullptr,
                                                       &Messenger::dispatch<Stage>};
  const Dispatch handler =
      kByType.at(static_cast<std::size_t>(type) - static_cast<std::size_t>(MessageType::Status));
  (this->*handler)(envelope.sender, decoder.rest(), std::move(respond));
}

}  // namespace kvferry::convergence
