// PeerNode holds one worker's links to one peer, and provides the targets that send requests to it.
// A link is one outgoing connection, and a peer is another node of the ring.
//
// Redis replies are always RESP2, whatever the request asks for, because C nodes know no other
// version and replies can be compared only within one version. The caller converts the reply that
// goes to the client.
//
// Each client uses the same link while that link is up, so its requests reach the peer in order.
//
// Lifetime: the host must outlive the node, and must not destroy it inside a callback.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/call/target.h"
#include "ring/dynomite/failure.h"
#include "ring/peer/peer_gossip_link.h"
#include "ring/peer/peer_link.h"
#include "ring/peer/throttle.h"

namespace kvferry::ring {

class PeerNode;

class PeerNodeHost {
 public:
  /// Reports that PeerNode::failure() has changed, or that another connection attempt has failed.
  /// `reason` is for the log, and is empty if the peer is healthy.
  virtual void on_peer_changed(PeerNode& node, std::string_view reason) = 0;

 protected:
  ~PeerNodeHost() = default;
};

/// The timeouts of requests to a peer.
struct PeerTimes {
  base::Millis read{5'200};
  base::Millis write{25'200};
};
/// Returns the timeouts that Dynomite's C implementation derives from the store's `timeout`.
PeerTimes default_peer_times(base::Millis timeout, bool is_same_dc) noexcept;

class PeerNode final : public PeerLinkHost {
 public:
  /// `link_count` must be at least 1.
  /// `loop` and `stats` must outlive the node.
  PeerNode(PeerNodeHost& host, net::Loop& loop, PeerStats& stats, const PeerLinkOptions& options,
           std::size_t link_count, const PeerTimes& times, std::uint64_t random_seed);
  /// No call may be outstanding.
  ~PeerNode() = default;

  /// Limits requests to `rate`, which other nodes may share. Call it before start().
  void throttle(net::Loop& loop, std::shared_ptr<MessageRate> rate);
  void start();
  /// Fails outstanding calls. The node stays idle until start().
  void stop();
  /// Calls PeerLink::retry_soon() on all links.
  void retry_soon();
  /// Marks the peer as down, for an operator or gossip. A peer that is down receives no requests.
  void set_down(bool is_down);
  /// Applies to future requests.
  void set_times(const PeerTimes& times) noexcept { times_ = times; }
  /// Sets how many consecutive timeouts eject a link from reads. 0 disables that.
  void set_failure_limit(std::uint32_t limit);
  /// Applies to future connections.
  void set_tls(const net::TlsContextPtr& tls);

  /// Returns why the peer cannot take a request now, or None.
  Failure failure() const;
  /// Works like failure(), but an ejected peer also takes no reads.
  Failure read_failure() const;
  /// Returns the target for the peer's store or, with `is_forward`, for writes that the peer
  /// forwards to all racks of its datacenter.
  call::Target& target(bool is_forward) { return is_forward ? forward_target_ : store_target_; }
  /// Works like PeerLink::gossip(), but never encrypts with the ring key.
  bool gossip(std::uint64_t id, std::string_view payload);

  // PeerLinkHost
  void on_peer_up(PeerLink& link) override;
  void on_peer_lost(PeerLink& link, std::string_view reason) override;
  void on_peer_ejection(PeerLink& link) override;

 private:
  /// Sends requests to the node in frames of one type.
  class FrameTarget final : public call::Target {
   public:
    FrameTarget(PeerNode& node, dnode::FrameType type) : node_(node), type_(type) {}
    void send(call::Call& call, const redis::Request& request) override;
    void send(call::Call& call, const memcache::Request& request) override;

   private:
    PeerNode& node_;
    dnode::FrameType type_;
  };

  /// `bytes` must be a complete request.
  void send(call::Call& call, std::string_view bytes, bool is_write, dnode::FrameType type);
  void transmit(call::Call& call, std::string_view bytes, dnode::FrameType type,
                base::Millis time_max);
  void refuse(call::Call& call, Failure failure) const;
  void refuse_unsent(call::Call& call) const { refuse(call, Failure::NotConnected); }
  /// Returns the client's usual link, or another if that one is down, or null if all are down.
  PeerLink* find_link(call::ClientId client) const;

  PeerNodeHost& host_;
  net::Loop& loop_;
  PeerTimes times_;
  std::vector<std::unique_ptr<PeerLink>> links_;
  std::unique_ptr<Throttle> throttle_;           // Null: there is no limit.
  std::unique_ptr<PeerGossipLink> gossip_link_;  // Created on first use; few workers gossip.
  FrameTarget store_target_{*this, dnode::FrameType::Request};
  FrameTarget forward_target_{*this, dnode::FrameType::Forward};
  std::string scratch_;  // A request rewritten without noreply or the quiet flag.
  bool is_down_ = false;
};

}  // namespace kvferry::ring
