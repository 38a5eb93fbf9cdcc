#include "ring/service/message_link.h"

#include <random>
#include <utility>

#include "ring/service/hello.h"

namespace kvferry::convergence {
namespace {

LinkState state_after_loss(const ring::PeerLink& link) {
  switch (link.tls_fault()) {
    case ring::PeerTlsFault::Handshake:
      return LinkState::TlsFailed;
    case ring::PeerTlsFault::PeerLacksIt:
      return LinkState::LacksTls;
    case ring::PeerTlsFault::PeerRequiresIt:
      return LinkState::RequiresTls;
    case ring::PeerTlsFault::Outdated:
      // A leader closes such connections of all its followers at once. If they took that for its
      // death, they would elect another leader.
      return LinkState::Untried;
    case ring::PeerTlsFault::None:
      break;
  }
  return link.is_refused() ? LinkState::Refused : LinkState::Down;
}

}  // namespace

MessageLink::MessageLink(net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
                         ring::PeerLinkOptions options, std::function<void()> on_change)
    : loop_(loop),
      calls_(calls),
      on_change_(std::move(on_change)),
      link_(*this, loop, stats, std::move(options), std::random_device()()) {}

MessageLink::~MessageLink() {
  is_destroyed_ = true;
  link_.stop();
}

void MessageLink::stop() {
  set_state(LinkState::Down);
  link_.stop();
  hello_timer_.cancel();
}

void MessageLink::set_state(LinkState state) {
  if (std::exchange(state_, state) != state) {
    on_change_();
  }
}

void MessageLink::on_peer_lost(ring::PeerLink& /*link*/, std::string_view /*reason*/) {
  hello_timer_.cancel();
  set_state(state_after_loss(link_));
}

void MessageLink::greet() {
  if (state_ == LinkState::Refused) {
    set_state(LinkState::Down);
  }
  call::Call& call = calls_.acquire();
  call.sink = this;
  const ring::PeerLinkOptions& options = link_.options();
  if (link_.send(call, dnode::FrameType::Request, options.is_redis ? kRedisHello : kMemcacheHello,
                 options.confirm_max)) {
    calls_.release(call);
  } else {
    hello_ = &call;
  }
}

void MessageLink::on_greeted(const call::ReplyPart& part) {
  if (part.bytes == (link_.options().is_redis ? kRedisWelcome : kMemcacheWelcome)) {
    set_state(LinkState::Up);
  } else if (!part.failure && !memcache::is_error(part.code)) {
    set_state(LinkState::Incapable);
  } else if (link_.is_up()) {
    set_state(LinkState::Down);
    loop_.timers().arm(hello_timer_, loop_.now() + kHelloRetryDelay);
  }
}

bool MessageLink::send(MessageType type, std::string_view payload, base::Millis timeout,
                       Network::ReplyHandler& on_reply) {
  if (state_ != LinkState::Up) {
    return false;
  }
  call::Call& call = calls_.acquire();
  call.sink = this;
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): only the bounds have names.
  if (link_.send(call, static_cast<dnode::FrameType>(type), payload, timeout)) {
    calls_.release(call);
    return false;
  }
  call.owner_index = requests_.put({std::move(on_reply), loop_.now() + timeout});
  return true;
}

call::Flow MessageLink::on_reply(call::Call& call, const call::ReplyPart& part) {
  const bool is_hello = &call == hello_;
  const std::uint32_t slot = call.owner_index;
  calls_.release(call);
  if (is_destroyed_) {
    return call::Flow::Continue;
  }
  if (is_hello) {
    hello_ = nullptr;
    on_greeted(part);
    return call::Flow::Continue;
  }
  Request request = requests_.take(slot);
  // Treat a reply that is read after its deadline as a timeout. After this process has been frozen,
  // the event loop reads replies before it fires their expired timers.
  if (part.failure || part.bytes.empty() || loop_.now() > link_.extended(request.deadline)) {
    request.on_reply(std::nullopt);
  } else {
    request.on_reply(part.bytes == kRefusalPayload ? std::string_view() : part.bytes);
  }
  return call::Flow::Continue;
}

}  // namespace kvferry::convergence
