// LocalNode is one worker's part of this ring node. It routes the requests of clients and peers:
//
//   clients ---send()---> Coordinator (all nodes) ----+--> local store
//                                                     +--> PeerNode, one for each peer
//   peers --peer_port()--> PeerService --> local store
//                            \--> Coordinator (local datacenter), for forwarded writes
//
// Requests within the ring use RESP2, which all nodes understand, so that the replicas' replies can
// be compared. LocalNode converts the final reply for a RESP3 client. With `convergence: on`,
// scripts and module commands are the exception: the store answers them in the client's RESP
// version.
//
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/target.h"
#include "core/net/timer.h"
#include "proxy/pool/pool_context.h"
#include "ring/dynomite/request_plan.h"
#include "ring/dynomite/ring_nodes.h"
#include "ring/node/node_channels.h"
#include "ring/node/node_plan.h"
#include "ring/node/own_store.h"
#include "ring/node/peer_table.h"
#include "ring/node/plain_mode_guard.h"
#include "ring/node/ring_stats.h"
#include "ring/peer/peer_node.h"
#include "ring/peer/peer_service.h"
#include "ring/peer/peer_stats.h"
#include "ring/service/coordinator.h"
#include "ring/service/worker_service.h"

namespace kvferry::ring {

class LocalNodeHost {
 public:
  /// Reports that a connection to `peer` is up or, if `reason` is not empty, has failed, so that
  /// the host can write a log line.
  virtual void on_ring_link(const PeerPlace& peer, std::string_view reason) = 0;
  /// Delivers a gossip message from a peer. dnode::parse_gossip() can parse `payload`.
  virtual void on_ring_gossip(std::string_view payload) = 0;
  /// Reports that another node has connected to this worker. That node may just have come back, so
  /// the host calls LocalNode::retry_peers() on all workers.
  virtual void on_ring_peer_arrived() = 0;
  /// Whether the client with this CLIENT ID is still connected.
  virtual bool is_client_there(std::uint64_t client) = 0;
  /// Reports that an incoming peer connection has ended abnormally.
  virtual void on_ring_session_lost(const net::Address& peer, std::string_view reason) = 0;
  /// Returns whether the host wants a call of on_ring_decision() for each request. LocalNode checks
  /// this about once a second.
  virtual bool wants_ring_decisions() const = 0;
  /// Reports how the quorum of one request was decided, for the debug log. The replicas in
  /// `decision` are numbered like the nodes of `ring`.
  virtual void on_ring_decision(const Decision& decision, const Ring& ring) = 0;

 protected:
  ~LocalNodeHost() = default;
};

class LocalNode final : private PeerNodeHost,
                        private PeerServiceHost,
                        private PlainModeHost,
                        private convergence::SessionHost {
 public:
  /// `store` is this node's own store. `host`, the objects that `context` refers to, and the store
  /// must outlive the LocalNode.
  LocalNode(LocalNodeHost& host, const pool::PoolContext& context,
            std::shared_ptr<const NodePlan> plan, const OwnStore& store);
  /// At destruction, is_over() must be true, and no request may be unanswered.
  ~LocalNode();
  LocalNode(const LocalNode&) = delete;
  LocalNode& operator=(const LocalNode&) = delete;

  /// Applies `plan`, the immutable description of the ring that the control thread has published,
  /// to future requests. Requests in flight finish under their old plan.
  void follow(std::shared_ptr<const NodePlan> plan);

  /// Replaces the local store for future requests.
  void set_store(const OwnStore& store) { store_.set_store(store); }

  /// With `convergence: on`, starts the node's replication engine on this worker, or points the
  /// running engine at another store. Only the first worker calls this function.
  void run_engine(const convergence::StorePlace& store);

  /// Accepts a client's request, like call::Target::send(). The consistency levels that are set in
  /// `wanted` override the levels that the request would otherwise get.
  void send(call::Call& call, const redis::Request& request, const LevelOverride& wanted) override;
  void send(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);
  /// Returns this worker's interface to the replication engine, or null with `convergence: off`.
  convergence::WorkerService* convergence_service() const { return convergence_.get(); }
  /// Returns the handler of transactions and blocking commands, or null unless the ring speaks
  /// Redis and has `convergence: on`.
  convergence::ClientSessions* sessions() const;
  /// If this node is not a member of the ring (see NodePlan::is_member()), fails `call` and returns
  /// true.
  bool refuse_if_not_member(call::Call& call) const;
  /// Returns the pub/sub hub at which clients subscribe to `channel`, or null with `convergence:
  /// off` or on a memcached ring.
  call::SubscriptionHub* hub(std::string_view channel);
  /// Appends the sources of invalidations that CLIENT TRACKING must listen to. Returns an error
  /// text for the client if this ring cannot support tracking, and otherwise an empty text.
  std::string_view list_sources(std::vector<call::ReachedSource>& sources);
  /// Returns the handler for incoming peer connections.
  PeerService& peer_port() { return service_; }

  /// Sends `payload` to the node at `host`, or drops it if there is no connection to that node.
  void gossip(std::string_view host, std::string_view payload) { peers_.gossip(host, payload); }
  /// Reconnects at once to all peers whose connections are down, without waiting for the back-off.
  /// An incoming connection triggers this, and its source address does not show which peer has
  /// returned.
  void retry_peers();
  /// Returns the hosts of the peers to which this worker has a working connection.
  std::vector<std::string> contacts() const { return peers_.contacts(); }

  /// Begins a graceful stop: incoming peer connections close once their requests are answered.
  void drain();
  /// Closes all connections, and fails the calls that wait for peers.
  void shut();
  /// Whether no peer is connected to this worker, and no ring request is in flight.
  bool is_over() const;

  /// Frees the routing state of old plans and the peer connections that no request uses any more,
  /// and copies the cumulative counters into `figures`. Call this function about once a second.
  void run_maintenance(RingStats& figures);
  ClientLevels& client_levels() { return client_levels_; }

 private:
  using Peer = PeerTable::Peer;
  using Peers = PeerTable::Peers;

  /// A set of nodes that requests are routed to, which is either the whole ring or only the local
  /// datacenter, together with the Coordinator for that set.
  class RingScope final : public RingNodes {
   public:
    RingScope(LocalNode& node, const RingPart& part, const Peers& peers, const Levels& levels);

    std::span<const Failure> failures(bool is_write) const override {
      return is_write ? for_writes_ : for_reads_;
    }
    call::Target& target(std::uint32_t node, bool is_forward) override;
    void publish(call::Call& call, const redis::Request& request) override;
    void relay_message(const call::Origin& origin, const redis::Request& request) override;
    bool wants_each_decision() const override { return node_.is_logging_decisions_; }
    void on_decided(const Decision& decision) override;
    /// Recomputes failures() after a connection to a peer has gone up or down.
    void renew();

   private:
    PeerNode& peer(std::uint32_t node) const { return *peers_[part_.members[node]]->node; }

    LocalNode& node_;
    OwnStoreTarget& store_;
    const RingPart& part_;
    const Peers& peers_;
    std::vector<Publisher::Audience*> audiences_;
    // Why each node cannot take a read or a write, or Failure::None. The index is the node's number
    // in part_.ring.
    std::vector<Failure> for_reads_;
    std::vector<Failure> for_writes_;

   public:
    Coordinator coordinator;  // Declared last, because its constructor uses the members above.
  };

  /// The routing state for one NodePlan. After a new plan has arrived, the old RingEpoch lives
  /// until its last request is answered.
  struct RingEpoch {
    RingEpoch(LocalNode& node, std::shared_ptr<const NodePlan> plan_in, Peers peers_in);
    bool is_idle() const { return whole.coordinator.is_idle() && datacenter.coordinator.is_idle(); }

    std::shared_ptr<const NodePlan> plan;
    /// One entry for each of plan->places. Null for this node, and for a peer whose name is
    /// unresolved.
    Peers peers;
    /// The route to the replication engine. Null with `convergence: off`.
    std::unique_ptr<convergence::EnginePath> versioned;
    RingScope whole;
    RingScope datacenter;
  };

  /// Receives the writes that other datacenters forward to this node, and passes them to the
  /// current plan's coordinator for the local datacenter.
  class DatacenterTarget final : public call::Target {
   public:
    explicit DatacenterTarget(LocalNode& node) : node_(node) {}
    void send(call::Call& call, const redis::Request& request) override { forward(call, request); }
    void send(call::Call& call, const memcache::Request& request) override {
      forward(call, request);
    }

   private:
    template <typename Request>
    void forward(call::Call& call, const Request& request) {
      if (!node_.refuse_if_not_member(call)) {
        node_.epochs_.back()->datacenter.coordinator.send(call, request);
      }
    }

    LocalNode& node_;
  };

  /// If `request` is Dynomite's command that sets a connection's consistency level
  /// (ClientLevels::kCommand), runs and answers the command, and returns true.
  bool take_level(call::Call& call, const redis::Request& request);
  template <typename Request>
  void send_in_order(call::Call& call, const Request& request, const LevelOverride& wanted);
  std::unique_ptr<convergence::WorkerService> make_convergence(const NodePlan& plan);
  void drain_messages();
  void report_arrivals() { host_.on_ring_peer_arrived(); }
  void report_peers(RingStats& figures) const;
  void add_counts(const RingEpoch& epoch, RingCounts& counts) const;

  // These functions implement convergence::SessionHost.
  Coordinator& coordinator() override { return epochs_.back()->whole.coordinator; }
  convergence::EnginePath& engine_path() override { return *epochs_.back()->versioned; }
  // These functions implement PlainModeHost.
  const Peers& present_peers() const override { return epochs_.back()->peers; }
  void send_plain(call::Call& call, request::RouteRequest& request,
                  const LevelOverride& wanted) override;
  // This function implements PeerNodeHost.
  void on_peer_changed(PeerNode& node, std::string_view reason) override;
  // These functions implement PeerServiceHost.
  void on_gossip(std::string_view payload) override { host_.on_ring_gossip(payload); }
  void on_peer_arrived() override;
  void on_peer_left(const net::Address& peer, std::string_view reason) override;

  LocalNodeHost& host_;
  pool::PoolContext context_;
  PeerStats stats_;
  OwnStoreTarget store_;
  NodeChannels channels_;
  ClientLevels client_levels_;
  PeerTable peers_;
  /// The routing state of each plan that is still in use. The last element is for the current plan.
  std::vector<std::unique_ptr<RingEpoch>> epochs_;
  /// The summed request counters of the elements that were removed from epochs_.
  RingCounts ended_{};
  MissedWrites missed_;
  bool is_logging_decisions_ = false;
  net::Timer arrival_timer_{net::Timer::Callback::to<&LocalNode::report_arrivals>(this)};
  DatacenterTarget datacenter_target_{*this};
  std::unique_ptr<convergence::WorkerService> convergence_;  // Null with `convergence: off`.
  PlainModeGuard plain_guard_;
  PeerService service_;
  net::Timer drain_timer_{net::Timer::Callback::to<&LocalNode::drain_messages>(this)};
  bool is_shut_ = false;
};

}  // namespace kvferry::ring
