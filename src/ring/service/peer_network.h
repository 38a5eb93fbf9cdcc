// PeerNetwork implements the replication engine's Network over real connections. It keeps one
// MessageLink for each peer and each Channel (requests, repair and control).
//
// Threads: Only the first worker thread, which runs the replication engine, uses this code.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>

#include "core/base/arrivals.h"
#include "ring/service/message_link.h"

namespace kvferry::convergence {

/// The longest delay between attempts to connect to an unreachable peer. The delay is short because
/// only a retry detects the end of a network partition, whereas a restarted peer connects by
/// itself.
inline constexpr base::Millis kUnreachableRetryDelayMax{1'000};

struct PeerAddress {
  /// The id by which the engine names this connection. For a member, it is the member's node id.
  NodeId id = 0;
  std::string name{};  // The peer's address as text, such as "host:port".
  /// The connection's options. `link.address` is unset while the peer's name is unresolved.
  ring::PeerLinkOptions link{};
  /// Whether the peer must stay disconnected, as after an operator's /peer/down.
  bool is_held_down = false;
  /// Whether the first lookup of the peer's name has yet to end. The peer then stays
  /// LinkState::Untried, because nothing suggests that it is down.
  bool is_resolving = false;
  /// How often an operator has requested a reconnect. A change makes PeerNetwork reconnect.
  std::uint32_t resets = 0;
};

class PeerNetwork final : public Network {
 public:
  using OnLink = std::function<void(NodeId, LinkState)>;

  /// `loop`, `calls` and `stats` must outlive the network. `on_link` runs whenever the combined
  /// state of a peer's connections changes.
  PeerNetwork(net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats, OnLink on_link);

  /// Connects to the new peers in `addresses`, and disconnects from the peers that it no longer
  /// lists.
  void set_peers(std::span<const PeerAddress> addresses, std::uint32_t timeout_factor);

  bool send(NodeId peer, MessageType type, std::string_view payload, base::Millis timeout,
            ReplyHandler& on_reply) override;
  bool post(NodeId peer, Channel channel, std::string_view payload) override;
  std::size_t take_arriving_bytes() override { return base::take_largest_arrival(); }
  void reset(NodeId peer) override;
  void reconnect_now(NodeId peer) override;
  void excuse_silence(NodeId peer) override;
  /// Calls reconnect_now() for every peer.
  void retry_all();

 private:
  struct Connections {
    PeerAddress address{};
    /// One connection for each Channel, indexed by the Channel's value.
    std::array<std::unique_ptr<MessageLink>, kChannelCount> links{};
    LinkState reported = LinkState::Untried;
  };

  void add(const PeerAddress& address);
  void report(Connections& peer);
  static void stop(Connections& peer);
  static void start(Connections& peer);
  void run_resets();

  net::Loop& loop_;
  call::CallPool& calls_;
  ring::PeerStats& stats_;
  /// The statistics of the repair and control connections. They are kept apart from stats_, so that
  /// bulk transfers do not distort the reported request latencies.
  ring::PeerStats repair_stats_;
  OnLink on_link_;
  std::map<NodeId, Connections> peers_;
  std::set<NodeId> resets_;
  net::Task reset_task_{net::Task::Callback::to<&PeerNetwork::run_resets>(this)};
  std::uint32_t timeout_factor_ = 1;
};

}  // namespace kvferry::convergence
