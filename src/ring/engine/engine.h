// Engine: all convergence state machines of one node, behind one interface.
// The engine versions the keys of a ring node, orders their writes, and repairs replicas that
// differ. A link is this node's connection to one peer.
//
// Lifetime: everything in Surroundings outlives the engine, and calls none of the engine's
//           callbacks after its destruction. Destroying the engine drops outstanding handlers.
// Threads:  one.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/callback.h"
#include "core/base/result.h"
#include "ring/engine/state/operation.h"
#include "ring/hints/hint_queues.h"
#include "ring/model/directory.h"
#include "ring/model/environment.h"
#include "ring/model/node_state.h"
#include "ring/model/report.h"
#include "ring/model/settings.h"
#include "ring/model/store.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

NodeId id_of(const ring::RingNode& node);

/// What the workers need to know to route requests.
struct Routing {
  Phase phase = Phase::Starting;
  /// In phase Starting, whether requests go to the engine, which fails them, instead of waiting.
  bool refuses_requests = false;
  /// Members whose stores must not answer unversioned reads, because they lack or no longer own
  /// some of their keys.
  std::vector<NodeId> incomplete{};
  /// The members and the other addresses to connect to. It is null while discovery alone decides.
  std::shared_ptr<const Directory> directory{};
  bool is_excluded = false;     // The node is foreign or replaced, and must refuse every request.
  bool is_store_ready = false;  // The store is open, and belongs to this ring.
  /// The sum of the ids of all nodes that have not left. A worker learns its ring
  /// separately, and `incomplete` says nothing about a ring with other members.
  std::uint64_t members_sum = 0;
  std::int64_t clock_correction_ms = 0;  // To add to the wall clock for expiry times.

  /// The datacenter that leads the logs; empty while the ring has none. They serve the requests for
  /// which needs_log() holds, unless a key's bucket type is among `unlogged_buckets`.
  std::string log_datacenter{};
  bool is_in_log_datacenter = false;
  std::vector<std::string> unlogged_buckets{};  // Another datacenter orders their keys.
  DatabaseLimits databases{};                   // What all members can hold. It needs protocol 2.

  friend bool operator==(const Routing&, const Routing&) = default;
};

class EngineHost {
 public:
  virtual void on_routing(const Routing& routing) = 0;

 protected:
  ~EngineHost() = default;
};

struct Surroundings {
  EngineHost& host;
  Environment& environment;
  Network& network;
  Store& store;
  HintQueues& hints;
};

/// The ring as the configuration, gossip or a seed provider describes it.
struct RingDescription {
  std::shared_ptr<const ring::Ring> ring{};  // The names of its nodes are their peer addresses.
  std::uint32_t self = 0;
  ring::BucketTypes buckets{};
  /// Covers the ordering settings of the bucket types, which must be equal on all nodes.
  std::uint64_t buckets_hash = 0;
  bool is_known = true;       // False until a seed provider has answered.
  std::string own_address{};  // Where peers can reach this node; empty if its file does not say.
  /// The connections that the Network maintains. They follow Routing::directory with a delay.
  std::vector<Destination> links{};
};

/// Another member of the ring, as this node sees it.
struct PeerView {
  NodeId id = 0;
  std::uint32_t process = 0;    // It changes when a usable peer restarts.
  bool is_local = false;        // It is in this node's datacenter.
  bool is_stopped = false;      // Its machine refuses connections.
  bool is_usable = false;       // It is connected, and has this node's settings and protocol.
  bool is_responsive = false;   // It also has its store, and answers in time.
  base::SteadyTime asked_at{};  // When this node last sent it a Status of its own accord.
};

struct Export;
struct ExportReply;
struct Node;
struct ReplicaCount;
struct RingProfile;

class Engine {
 public:
  /// Receives the payload of a reply, which is valid during the call.
  using Responder = base::Callback<void(std::string_view)>;

  /// Opens the store. All links are Untried until on_link() says otherwise.
  Engine(const Surroundings& surroundings, const Settings& settings, const RingDescription& ring);
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  /// The own node and the ring's options never change.
  void set_ring(const RingDescription& ring);
  /// The owner must report every change of a link here.
  void on_link(NodeId link, LinkState state);
  /// Handles a request of a peer. `respond` runs exactly once, possibly before this returns.
  void on_request(MessageType type, std::string_view payload, Responder respond);

  /// `done` runs exactly once, possibly before this returns. It fails before phase Switched.
  void execute(Operation operation, OperationHandler done);
  /// The same for the requests that the logs serve (see Routing), at a much lower cost. Either
  /// function is correct for every request with keys, so a stale routing does no harm.
  void submit(RequestBatch batch, BatchHandler done);
  /// Makes a submitted Attempt stop waiting. Its result is a miss, unless it is just succeeding.
  void end_wait(std::uint64_t ticket);
  /// Serves WAIT; see ranges/replica_count.h.
  void count_replicas(std::shared_ptr<ReplicaCount> count);
  /// Handles what a peer has sent with Network::post().
  void on_post(std::string_view payload);

  /// The error explains to the operator why the command was refused.
  base::Result<void> command(const OperatorCommand& command);
  /// Whether this node has accepted a change of members that is neither decided nor given up.
  bool has_requested_changes() const;
  Report report() const;
  std::vector<PeerView> peers() const;
  /// It grows whenever a peer may have been added, removed, restarted, connected or lost.
  std::uint64_t peer_changes() const;
  /// Returns what the host has last received.
  const Routing& routing() const;

  /// These two serve backups (model/backup.h). `done` runs once, possibly before the call returns.
  void profile(base::Callback<void(RingProfile&&)> done);
  /// `done` receives null if the replica does not answer.
  void export_page(const Export& request, base::Callback<void(ExportReply*)> done);

  /// Hands over the ranges that this node leads, and asks the peers to send no more updates here,
  /// because the process is about to stop. It still serves its own clients.
  void drain();
  /// Undoes drain().
  void resume();
  /// Whether the peers know of drain(), and this node leads nothing that another one could.
  bool is_drained() const;

 private:
  std::unique_ptr<Node> node_;
};

}  // namespace kvferry::convergence
