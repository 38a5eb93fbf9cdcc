// Engine: the interface to all replication logic of one ring node that has `convergence: on`. The
// engine versions the node's keys, orders their writes, and repairs replicas that differ. A link is
// this node's connection to one peer.
//
// Lifetime: Everything in EngineDependencies must outlive the engine, and must call none of the
// engine's callbacks after its destruction. Destroying the engine drops outstanding handlers.
// Threads: A single thread, the engine's thread, must make all calls.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/base/callback.h"
#include "core/base/result.h"
#include "ring/engine/state/engine_dependencies.h"
#include "ring/engine/state/operation.h"
#include "ring/model/environment.h"
#include "ring/model/node_status.h"
#include "ring/model/report.h"
#include "ring/model/settings.h"

namespace kvferry::convergence {

/// Another member of the ring, as this node sees it.
struct PeerView {
  NodeId id = 0;
  /// Identifies the peer's process, and so changes when the peer restarts. It is 0 unless
  /// `is_usable`.
  std::uint32_t process = 0;
  bool is_upgraded = false;     // The peer is usable, and offers kPeerProtocol.
  bool is_local = false;        // The peer is in this node's datacenter.
  bool is_stopped = false;      // The peer's machine refuses connections.
  bool is_usable = false;       // The peer is connected, and this node can work with it.
  bool is_responsive = false;   // The peer is usable, can use its store, and answers in time.
  base::SteadyTime asked_at{};  // When this node last sent the peer a Status request.
};

struct Export;
struct ExportReply;
struct Node;
struct ReplicaCount;
struct RingProfile;
struct Stage;

class Engine {
 public:
  /// Opens the store. Each connection to a peer counts as LinkState::Untried until on_link()
  /// reports its state.
  Engine(const EngineDependencies& dependencies, const Settings& settings,
         const RingDescription& ring);
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  /// Replaces the description of the ring. This node's identity and the ring's options must stay
  /// the same.
  void set_ring(const RingDescription& ring);
  /// Sets the limit for the entries that the logs keep in memory (LogTuning::kept_bytes_max). The
  /// limit also applies to the logs that are already running.
  void set_kept_bytes_max(std::size_t bytes);
  /// The engine's owner must call this whenever the state of a connection to a peer changes.
  void on_link(NodeId link, LinkState state);
  /// Handles a request of a peer. `respond` runs exactly once, possibly before this returns.
  void on_request(MessageType type, std::string_view payload, Responder respond);

  /// Serves requests with keys, through their range's log or without it. `done` runs exactly once,
  /// possibly before this returns. The requests fail until the node has switched from plain writes
  /// to versioned writes (Phase::Switched).
  void submit(RequestBatch batch, BatchHandler done);
  /// Serves a request that concerns all keys: a FLUSHALL, a FLUSHDB, or a KeyQuery such as SCAN.
  /// `done` runs exactly once, possibly before this returns. The request fails until the node has
  /// switched from plain writes to versioned writes (Phase::Switched).
  void run_keyless(Operation operation, OperationHandler done);
  /// Ends the wait of the blocking command, such as BLPOP, that was submitted with `ticket`. The
  /// command's result is that it found nothing, unless a non-blocking try of it is already in
  /// flight and succeeds.
  void end_wait(std::uint64_t ticket);
  /// Serves the Redis command WAIT; see ranges/coordinator/replica_count.h.
  void count_replicas(std::shared_ptr<ReplicaCount> count);
  /// Handles a one-way message that a peer has sent with Network::post().
  void on_post(std::string_view payload);

  /// Runs an operator's command. The error explains to the operator why the command was refused.
  base::Result<void> command(const OperatorCommand& command);
  /// Whether this node has accepted a request to change the members that is neither decided nor
  /// given up yet.
  bool has_requested_changes() const;
  Report report() const;
  /// Sets this node's load statistics for MemberReport::load. The engine fills in the store's size
  /// itself.
  void set_load(const NodeLoad& load);
  /// Sets the summary of this node's Redis users and configuration files that it sends to its
  /// peers, so that `ring status` can name a node whose settings differ.
  void set_settings_summary(const SettingsSummary& summary);
  /// Requests the peers' load statistics, so that report() includes them for the next few seconds.
  void ask_for_loads();
  std::vector<PeerView> peers() const;
  /// Returns a counter that grows whenever a peer may have been added, removed, restarted,
  /// connected or lost.
  std::uint64_t peer_changes() const;
  /// Returns the Routing that was last passed to EngineHost::on_routing().
  const Routing& routing() const;

  /// Describes the ring's ranges and stores for a backup or a restore (model/backup.h). `done` runs
  /// once, possibly before this returns.
  void profile(base::Callback<void(RingProfile&&)> done);
  /// Requests one page of a backup from the replica that `request` names. `done` runs once,
  /// possibly before this returns, and receives null if the replica does not answer.
  void export_page(const Export& request, base::Callback<void(ExportReply*)> done);

  /// While a backup is restored, sends one chunk of a large value to all replicas of its key.
  /// `done` receives Rejected if a replica refuses the chunk, and otherwise Failed if a replica
  /// does not answer.
  void stage(const Stage& request, base::Callback<void(StoreOutcome)> done);

  /// Prepares for the process to stop. The node transfers its leaderships to other replicas, and
  /// asks the peers to send it no more updates. It still serves its own clients.
  void drain();
  /// Undoes drain().
  void resume();
  /// Whether the peers know of drain(), and this node leads no range that another node could lead.
  bool is_drained() const;

 private:
  class Assembly;

  std::unique_ptr<Assembly> assembly_;
  Node& node_;
};

}  // namespace kvferry::convergence
