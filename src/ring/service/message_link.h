// MessageLink: one connection to a peer, which carries the engine's requests once the peer has
// answered the greeting.
// The engine versions a ring's keys, and the greeting asks whether the peer runs one too.
//
// Threads: the first worker.
// Lifetime: The loop, the CallPool and the PeerStats must outlive the link.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "core/base/slots.h"
#include "core/call/call.h"
#include "core/net/timer.h"
#include "ring/model/environment.h"
#include "ring/peer/peer_link.h"

namespace kvferry::convergence {

/// The pause before a greeting is repeated that got an error or no reply.
inline constexpr base::Millis kHelloRetryDelay{200};

class MessageLink final : private ring::PeerLinkHost, private call::ReplySink {
 public:
  /// `on_change` runs when state() has changed, before any request of a lost connection fails.
  MessageLink(net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
              ring::PeerLinkOptions options, std::function<void()> on_change);
  /// Drops the handlers of outstanding requests.
  ~MessageLink();

  LinkState state() const noexcept { return state_; }
  ring::PeerLink& connection() noexcept { return link_; }
  /// Closes the connection and fails its requests. It stays closed until PeerLink::start().
  void stop();
  /// As Network::send().
  /// Returns false, and never calls `on_reply`, if nothing was sent. Otherwise `on_reply` runs once
  /// after this has returned, with the reply or with nothing after a timeout or a lost connection.
  bool send(MessageType type, std::string_view payload, base::Millis timeout,
            Network::ReplyHandler& on_reply);
  /// As Network::post().
  bool post(std::string_view payload) { return state_ == LinkState::Up && link_.post(payload); }

 private:
  struct Request {
    Network::ReplyHandler on_reply{};
    base::SteadyTime deadline{};
  };

  void greet();
  void on_greeted(const call::ReplyPart& part);
  void set_state(LinkState state);

  void on_peer_up(ring::PeerLink& /*link*/) override { greet(); }
  void on_peer_lost(ring::PeerLink& link, std::string_view reason) override;
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

  net::Loop& loop_;
  call::CallPool& calls_;
  std::function<void()> on_change_;
  ring::PeerLink link_;
  base::Slots<Request> requests_;
  const call::Call* hello_ = nullptr;
  net::Timer hello_timer_{net::Timer::Callback::to<&MessageLink::greet>(this)};
  LinkState state_ = LinkState::Untried;
  bool is_destroyed_ = false;
};

}  // namespace kvferry::convergence
