// PeerNetwork: the engine's Network, with one MessageLink per peer and channel.
// The engine versions a ring's keys.
//
// Threads: the first worker.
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

/// A peer that starts announces itself, but nothing announces the end of a partition.
inline constexpr base::Millis kUnreachableRetryDelayMax{1'000};

struct PeerAddress {
  NodeId id = 0;                 // As Destination::link.
  std::string name{};            // As Destination::address.
  ring::PeerLinkOptions link{};  // Its address is not set while the name is unresolved.
  bool is_held_down = false;     // By an operator.
  std::uint32_t resets = 0;      // How often an operator has asked for new connections.
};

class PeerNetwork final : public Network {
 public:
  using OnLink = std::function<void(NodeId, LinkState)>;

  /// `loop`, `calls` and `stats` must outlive the network. `on_link` runs whenever the combined
  /// state of a peer's connections changes.
  PeerNetwork(net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats, OnLink on_link);

  /// Connects to new peers, and disconnects from those that are missing.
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
    std::array<std::unique_ptr<MessageLink>, kChannelCount> links{};  // By Channel.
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
  ring::PeerStats repair_stats_;  // Kept apart, so that copies do not distort the latencies.
  OnLink on_link_;
  std::map<NodeId, Connections> peers_;
  std::set<NodeId> resets_;
  net::Task reset_task_{net::Task::Callback::to<&PeerNetwork::run_resets>(this)};
  std::uint32_t timeout_factor_ = 1;
};

}  // namespace kvferry::convergence
