// Environment and Network: time, randomness, the log and other nodes, as the engine uses them.
// The engine versions the keys of a ring node, and repairs replicas that differ.
//
// Lifetime: destroying either drops its outstanding callbacks without calling them.
// Threads:  that of the engine.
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
  /// Runs `task` later, never before this returns. A delay of 0 is cheap and keeps the order.
  virtual void after(base::Millis delay, base::Callback<void()> task) = 0;
  virtual void log(base::LogLevel level, std::string_view message,
                   std::initializer_list<base::LogField> fields) = 0;

 protected:
  ~Environment() = default;
};

/// The numbers are frame types of the peer protocol.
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
  Log = 77,  // It has no reply.
  Survey = 78,
  Forward = 79,
  Browse = 80,
  Export = 81,
  Describe = 82,
  Proposal = 83,
  Hello = 84,  // It travels as a Submit, which every release knows.
  Stage = 85,
};

/// Each peer has one connection per channel, so that large copies do not delay requests, and no
/// data delays the messages that show a node to be alive.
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
  Untried,    // The first connection attempt has not ended yet.
  Refused,    // Connections are refused: the node does not run, or a firewall rejects them.
  TlsFailed,  // The peer runs, but the TLS handshake fails.
  Down,       // At least one channel is not connected.
  Incapable,  // The peer answers, but does not have convergence on.
  Up,
};

/// The owner of a network reports every change of a LinkState to Engine::on_link().
class Network {
 public:
  /// Receives the reply's payload, which is valid during the call, or nothing if the connection was
  /// lost or the time ran out. The peer may then still execute the request.
  using ReplyHandler = base::Callback<void(std::optional<std::string_view>)>;

  /// Messages of one channel arrive in order, at most once. `on_reply` runs exactly once, never
  /// before this returns, and receives no payload after `timeout`, or after
  /// kReplyExtensionMax more while replies keep arriving. Returns false, without ever
  /// calling `on_reply`, if the message certainly was not sent.
  /// `payload` needs to live only during the call.
  virtual bool send(NodeId peer, MessageType type, std::string_view payload, base::Millis timeout,
                    ReplyHandler& on_reply) = 0;
  /// Sends a message of the type Log, which the peer passes to Engine::on_post(). It arrives at
  /// most once, and in order with the requests of its channel. Returns false if it was not sent.
  virtual bool post(NodeId peer, Channel channel, std::string_view payload) = 0;
  /// Returns the size so far of the largest message that is large or slow, and that has advanced
  /// since the last call; otherwise 0.
  virtual std::size_t take_arriving_bytes() = 0;
  /// Closes the connections to an unresponsive peer, which fails their requests, and reconnects.
  virtual void reset(NodeId peer) = 0;
  /// The peer is known to run, so the next connection attempt should not wait for its back-off.
  virtual void reconnect_now(NodeId peer) = 0;
  /// The peer has announced a pause, so a connection on which it answers nothing has not failed.
  virtual void excuse_silence(NodeId /*peer*/) {}

 protected:
  ~Network() = default;
};

}  // namespace kvferry::convergence
