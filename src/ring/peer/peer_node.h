// PeerNode: another node of the ring, as one worker sees it: its connections, and who takes
// requests of clients for it.
//
// Replies of Redis are in version 2 of the protocol, whatever the request wants: nodes of the C
// implementation know no other, and only replies of one version can be compared. Whoever asks turns
// the one that the client gets into its version.
//
// A client keeps to one connection while that stands, so its requests reach the node in their
// order.
//
// Lifetime:  the host outlives it, and does not destroy it from within a callback.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "call/target.h"
#include "ring/peer/peer_gossip_link.h"
#include "ring/peer/peer_link.h"
#include "ring/peer/throttle.h"
#include "ring/replication/failure.h"

namespace kvferry::ring {

class PeerNode;

class PeerNodeHost {
 public:
  /// PeerNode::failure() has changed, or another attempt has failed; `reason` is for the log, and
  /// empty when all is well.
  virtual void on_peer_changed(PeerNode& node, std::string_view reason) = 0;

 protected:
  ~PeerNodeHost() = default;
};

/// How long the node may take.
struct PeerTimes {
  base::Millis read{5'200};
  base::Millis write{25'200};
};
/// Those of the C implementation, `timeout` being that of the stores.
PeerTimes default_peer_times(base::Millis timeout, bool is_same_dc) noexcept;

class PeerNode final : public PeerLinkHost {
 public:
  /// There is at least one link.
  PeerNode(PeerNodeHost& host, net::Loop& loop, PeerStats& stats, const PeerLinkOptions& options,
           std::size_t link_count, const PeerTimes& times, std::uint64_t random_seed);
  /// No call may be outstanding.
  ~PeerNode() = default;

  /// Requests keep to `rate`, which others may share. Before start().
  void throttle(net::Loop& loop, std::shared_ptr<MessageRate> rate);
  void start();
  /// Fails what is outstanding, and rests until start().
  void stop();
  /// Calls PeerLink::retry_soon() on all links.
  void retry_soon();
  /// An operator, or gossip, says whether it is to be asked at all.
  void set_down(bool is_down);
  /// For the requests that follow.
  void set_times(const PeerTimes& times) noexcept { times_ = times; }
  /// See PeerLinkOptions::failure_limit.
  void set_failure_limit(std::uint32_t limit);
  /// For the connections that follow.
  void set_tls(const net::TlsContextPtr& tls);

  /// Why it cannot be asked now, or None.
  Failure failure() const;
  /// The same for a read, which an ejected node is spared.
  Failure read_failure() const;
  /// Takes requests for its own store, or writes that it passes on to all racks of its datacenter.
  call::Target& target(bool is_forward) { return is_forward ? forward_target_ : store_target_; }
  /// PeerLink::gossip(), never encrypted with the ring key.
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

  /// `bytes` are those of the whole request.
  void send(call::Call& call, std::string_view bytes, bool is_write, dnode::FrameType type);
  void transmit(call::Call& call, std::string_view bytes, dnode::FrameType type,
                base::Millis time_max);
  void refuse(call::Call& call, Failure failure) const;
  void refuse_unsent(call::Call& call) const { refuse(call, Failure::NotConnected); }
  /// The one for calls of `client`, or another one that stands; null: none does.
  PeerLink* find_link(call::ClientId client) const;

  PeerNodeHost& host_;
  net::Loop& loop_;
  PeerTimes times_;
  std::vector<std::unique_ptr<PeerLink>> links_;
  std::unique_ptr<Throttle> throttle_;           // Null: there is no limit.
  std::unique_ptr<PeerGossipLink> gossip_link_;  // Made when it is needed: few workers gossip.
  FrameTarget store_target_{*this, dnode::FrameType::Request};
  FrameTarget forward_target_{*this, dnode::FrameType::Forward};
  std::string scratch_;  // A request without the words that would keep the other node silent.
  bool is_down_ = false;
};

}  // namespace kvferry::ring
