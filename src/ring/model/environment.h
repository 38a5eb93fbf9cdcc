// Environment and Network: the interfaces through which the engine gets the time and random
// numbers, writes log lines, and reaches other nodes. The engine is the part of a ring node that
// versions its keys, and repairs replicas that differ.
//
// Lifetime: Destroying an Environment or a Network drops its outstanding callbacks uncalled.
// Threads:  Only the engine's thread uses them.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "core/base/callback.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

class Environment {
 public:
  virtual base::SteadyTime now() const = 0;
  /// The machine's wall clock, which may be wrong and may jump.
  virtual std::int64_t unix_ms() const = 0;
  virtual std::uint64_t random() = 0;
  /// Runs `task` after `delay`, and never before this call returns. Tasks with a delay of 0 are
  /// cheap, and run in the order in which they were scheduled.
  virtual void after(base::Millis delay, base::Callback<void()> task) = 0;
  virtual void log(base::LogLevel level, std::string_view message,
                   std::initializer_list<base::LogField> fields) = 0;

 protected:
  ~Environment() = default;
};

/// The kinds of message between nodes. Each number is the message's frame type on the wire.
enum class MessageType : std::uint8_t {
  Status = 64,
  Put = 65,
  Read = 66,
  Submit = 67,
  Prepare = 68,
  Accept = 69,
  Fetch = 70,
  Hint = 71,
  Purge = 72,
  Digests = 73,
  List = 74,
  Inspect = 75,
  Flush = 76,
  Log = 77,  // A message of a range's replicated log. It gets no reply.
  Survey = 78,
  Forward = 79,
  Browse = 80,
  Export = 81,
  Describe = 82,
  Proposal = 83,
  /// The handshake message. On the wire it is sent with the frame type of Submit, and kHelloEpoch
  /// marks it.
  Hello = 84,
  Stage = 85,
};

/// A node has one connection to each peer for each of these channels. Bulk repair traffic therefore
/// does not delay client requests, and no data delays the heartbeats and statuses on Control.
enum class Channel : std::uint8_t { Requests, Repair, Control };
inline constexpr std::size_t kChannelCount = 3;

constexpr Channel channel_of(MessageType type) noexcept {
  if (type == MessageType::Status || type == MessageType::Hello || type == MessageType::Proposal) {
    return Channel::Control;
  }
  const bool is_repair = (type >= MessageType::Fetch && type < MessageType::Flush) ||
                         type == MessageType::Export || type == MessageType::Stage;
  return is_repair ? Channel::Repair : Channel::Requests;
}

enum class LinkState : std::uint8_t {
  Untried,      // The first attempt to connect to the peer, or the first with TLS, has not ended.
  Refused,      // Connections are refused: the node does not run, or a firewall rejects them.
  TlsFailed,    // The peer runs, but the TLS handshake fails.
  LacksTls,     // The peer runs without the TLS that this node uses.
  RequiresTls,  // The peer requires TLS, and this node connects without it.
  Down,       // At least one of the three connections to the peer (see Channel) is not established.
  Incapable,  // The peer answers, but runs without `convergence: on`.
  Up,
};

constexpr bool is_tls_fault(LinkState state) noexcept {
  return state >= LinkState::TlsFailed && state <= LinkState::RequiresTls;
}

/// Sends messages to other nodes. The object that owns a Network must report every change of a
/// peer's LinkState to Engine::on_link().
class Network {
 public:
  /// Receives the reply's payload, which is valid only during the call. It receives nothing if the
  /// connection was lost or the request timed out, in which case the peer may still execute the
  /// request.
  using ReplyHandler = base::Callback<void(std::optional<std::string_view>)>;

  /// Sends a request to `peer`. Messages on the same Channel arrive in order, and at most once.
  /// `payload` needs to live only during the call.
  ///
  /// Returns false, and never calls `on_reply`, if the message certainly was not sent. Otherwise
  /// `on_reply` runs exactly once, and never before send() returns. It runs without a payload after
  /// `timeout`, which is extended by up to kReplyExtensionMax while replies keep arriving on the
  /// connection.
  virtual bool send(NodeId peer, MessageType type, std::string_view payload, base::Millis timeout,
                    ReplyHandler& on_reply) = 0;
  /// Sends a message of the type MessageType::Log, which gets no reply. The peer passes it to
  /// Engine::on_post(). The message arrives at most once, and in order with the requests on
  /// `channel`. Returns false if the message was not sent.
  virtual bool post(NodeId peer, Channel channel, std::string_view payload) = 0;
  /// Looks at the incoming messages that are large or arrive slowly, and of which more bytes have
  /// arrived since the previous call. Returns how many bytes of the largest such message have
  /// arrived so far, or 0 if there is none.
  virtual std::size_t take_arriving_bytes() = 0;
  /// Closes the connections to an unresponsive peer, fails the requests that are open on them, and
  /// reconnects.
  virtual void reset(NodeId peer) = 0;
  /// Makes the next attempt to connect to `peer` skip its back-off, because the peer is known to be
  /// running.
  virtual void reconnect_now(NodeId peer) = 0;
  /// Forgets that recent requests to the peer have timed out, so that its connections are not
  /// closed as dead. The engine calls this when the peer has announced that it is busy and may be
  /// silent for a while.
  virtual void excuse_silence(NodeId /*peer*/) {}

 protected:
  ~Network() = default;
};

}  // namespace kvferry::convergence
