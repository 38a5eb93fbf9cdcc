// LocalNode: this node of the ring, as one worker has it.
//
//   clients ---send()---> Coordinator (all nodes) ----+--> own store
//                                                     +--> PeerNode, one for each other node
//   peers --peer_port()--> PeerService --> own store
//                            \--> Coordinator (own datacenter): writes to be passed on
//
// Whatever version of the protocol a client speaks, the ring is asked in version 2, which all nodes
// know, so that replies can be compared. The one that the client gets is turned into its version.
//
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "call/target.h"
#include "convergence/service/worker_service.h"
#include "net/timer.h"
#include "pool/pool_context.h"
#include "ring/node/node_plan.h"
#include "ring/node/own_store.h"
#include "ring/node/ring_figures.h"
#include "ring/peer/peer_node.h"
#include "ring/peer/peer_service.h"
#include "ring/peer/peer_stats.h"
#include "ring/replication/coordinator.h"
#include "ring/replication/request_plan.h"
#include "ring/replication/ring_nodes.h"

namespace kvferry::ring {

class LocalNodeHost {
 public:
  /// A connection to `peer` stands, or is lost: then `reason` says why. For the log.
  virtual void on_ring_link(const PeerPlace& peer, std::string_view reason) = 0;
  /// What another node tells of the ring: for dnode::parse_gossip().
  virtual void on_ring_gossip(std::string_view payload) = 0;
  /// A node has connected to this worker. The host calls LocalNode::retry_peers() on all workers.
  virtual void on_ring_peer_arrived() = 0;
  /// Whether the client of this number (CLIENT ID) is still connected.
  virtual bool is_client_there(std::uint64_t client) = 0;
  /// A node that had connected to this one is gone, and not in peace.
  virtual void on_ring_session_lost(const net::Address& peer, std::string_view reason) = 0;
  /// Whether on_ring_decision() is wanted; asked about once a second.
  virtual bool wants_ring_decisions() const = 0;
  /// For the decision log. The copies are nodes of `ring`.
  virtual void on_ring_decision(const Decision& decision, const Ring& ring) = 0;

 protected:
  ~LocalNodeHost() = default;
};

class LocalNode final : private PeerNodeHost,
                        private PeerServiceHost,
                        private convergence::OrderedTarget {
 public:
  /// `store` is the own one. All outlive it.
  LocalNode(LocalNodeHost& host, const pool::PoolContext& context,
            std::shared_ptr<const NodePlan> plan, const OwnStore& store);
  /// is_over(), and nobody waits for a reply.
  ~LocalNode();
  LocalNode(const LocalNode&) = delete;
  LocalNode& operator=(const LocalNode&) = delete;

  /// Requests that come from now on go by `plan`; those on their way end by what held before.
  void follow(std::shared_ptr<const NodePlan> plan);

  /// Requests that come from now on find their own copy in `store`.
  void set_store(const OwnStore& store) { store_.set_store(store); }

  /// With `convergence: on`, starts the node's engine on this worker, or moves it to another store.
  /// Only the first worker calls it.
  void run_engine(const convergence::StorePlace& store);

  /// Takes a request of a client, as a target does; `wanted` are levels for it alone.
  void send(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);
  /// Who takes the connections of other nodes.
  PeerService& peer_port() { return service_; }

  /// Sends `payload` to the node at `host`; nothing when no connection leads there.
  void gossip(std::string_view host, std::string_view payload);
  /// Retries the links that are down without waiting for their back-off. The source address of a
  /// connection does not identify a node, so this applies to all peers.
  void retry_peers();
  /// Hosts to which connections stand.
  std::vector<std::string> contacts() const;

  /// Connections of other nodes end when what they have asked is answered.
  void drain();
  /// Closes all connections, and fails what waits for other nodes.
  void shut();
  /// No other node is connected to this one, and no request is on its way through the ring.
  bool is_over() const;

  /// Lets go of what held before and is not used any more; call about once a second. Puts what was
  /// counted since the start into `figures`.
  void keep_house(RingFigures& figures);
  ClientLevels& client_levels() { return client_levels_; }

 private:
  /// Connections to another node.
  struct Peer {
    PeerPlace place;
    std::unique_ptr<PeerNode> node;
    std::uint32_t resets = 0;  // Those of PeerTuning that were carried out.
  };
  using Peers = std::vector<std::shared_ptr<Peer>>;

  /// The ring, or a part of it, and who decides about requests there.
  class RingScope final : public RingNodes {
   public:
    RingScope(LocalNode& node, const RingPart& part, const Peers& peers, const Levels& levels);

    std::span<const Failure> failures(bool is_write) const override {
      return is_write ? for_writes_ : for_reads_;
    }
    call::Target& target(std::uint32_t node, bool is_forward) override;
    bool wants_each_decision() const override { return node_.is_logging_decisions_; }
    void on_decided(const Decision& decision) override;
    /// A connection was made or lost.
    void renew();

   private:
    PeerNode& peer(std::uint32_t node) const { return *peers_[part_.members[node]]->node; }

    LocalNode& node_;
    OwnStoreTarget& store_;
    const RingPart& part_;
    const Peers& peers_;
    // By number in the ring of part_.
    std::vector<Failure> for_reads_;
    std::vector<Failure> for_writes_;

   public:
    Coordinator coordinator;  // Uses all of the above.
  };

  /// What one plan has made. It lives until its last request is answered.
  struct RingEpoch {
    RingEpoch(LocalNode& node, std::shared_ptr<const NodePlan> plan_in, Peers peers_in);
    bool is_idle() const { return whole.coordinator.is_idle() && datacenter.coordinator.is_idle(); }

    std::shared_ptr<const NodePlan> plan;
    Peers peers;  // Beside the places of the plan; null: this node, or nobody knows where it is.
    std::unique_ptr<convergence::EnginePath> versioned;  // Null with `convergence: off`.
    RingScope whole;
    RingScope datacenter;
  };

  /// Hands writes of other datacenters to the epoch that holds when they come.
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

  /// Whether `request` is a word about the connection itself; then it is answered.
  bool take_level(call::Call& call, const redis::Request& request);
  /// Fails `call` and returns true unless NodePlan::is_member().
  bool refuse_if_not_member(call::Call& call) const;
  template <typename Request>
  void send_in_order(call::Call& call, const Request& request, const LevelOverride& wanted);
  std::unique_ptr<convergence::WorkerService> make_convergence(const NodePlan& plan);
  void drain_messages();
  Peers find_peers(const NodePlan& plan);
  std::shared_ptr<Peer> connect(const NodePlan& plan, std::uint32_t member);
  static void tune(Peer& peer, const NodePlan& plan, const RingNode& other);
  void report_arrivals() { host_.on_ring_peer_arrived(); }
  void report_peers(RingFigures& figures) const;
  void add_counts(const RingEpoch& epoch, RingCounts& counts) const;

  // convergence::OrderedTarget
  void send_in_turn(call::Call& call, const redis::Request& request,
                    const LevelOverride& wanted) override {
    epochs_.back()->whole.coordinator.send(call, request, wanted);
  }
  void send_in_turn(call::Call& call, const memcache::Request& request,
                    const LevelOverride& wanted) override {
    epochs_.back()->whole.coordinator.send(call, request, wanted);
  }
  // PeerNodeHost
  void on_peer_changed(PeerNode& node, std::string_view reason) override;
  // PeerServiceHost
  void on_gossip(std::string_view payload) override { host_.on_ring_gossip(payload); }
  void on_peer_arrived() override;
  void on_peer_left(const net::Address& peer, std::string_view reason) override;

  LocalNodeHost& host_;
  pool::PoolContext context_;
  PeerStats stats_;
  RequestPlanner planner_;
  OwnStoreTarget store_;
  ClientLevels client_levels_;
  Peers peers_;  // All that are connected to, or were a moment ago.
  std::vector<std::unique_ptr<RingEpoch>> epochs_;  // The last one holds.
  RingCounts ended_{};                              // Of epochs that are gone.
  MissedWrites missed_;
  bool is_logging_decisions_ = false;
  std::uint64_t gossip_id_ = 0;
  net::Timer arrival_timer_{net::Timer::Callback::to<&LocalNode::report_arrivals>(this)};
  DatacenterTarget datacenter_target_{*this};
  std::unique_ptr<convergence::WorkerService> convergence_;  // Null with `convergence: off`.
  PeerService service_;
  net::Timer drain_timer_{net::Timer::Callback::to<&LocalNode::drain_messages>(this)};
  bool is_shut_ = false;
};

}  // namespace kvferry::ring
