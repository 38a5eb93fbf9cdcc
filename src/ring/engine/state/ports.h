// The interfaces through which the classes of this module call the parts above them.
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <span>

#include "core/base/callback.h"
#include "ring/members/messages.h"
#include "ring/model/backup.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"
#include "ring/model/report.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

/// Runs the background jobs and sends the statuses when NodeRuntime has scheduled that.
class JobRunner {
 public:
  /// Lets the background jobs look for work. `has_news` is false if nothing about the members has
  /// changed since the last call.
  virtual void run_jobs(bool has_news) = 0;
  /// Sends this node's status to every peer that is connected.
  virtual void send_statuses() = 0;

 protected:
  ~JobRunner() = default;
};

/// The interface through which LocalState reports the store's life cycle to the rest of the engine.
class LocalStateHost {
 public:
  /// Called after the node has loaded the NodeState that its store had saved.
  virtual void on_state_loaded(const NodeState& stored) = 0;
  /// Called when the store has opened, with the saved position and vote of each log. If the store
  /// has restarted from files that may lack its last writes, `reloaded` describes the logs in which
  /// this node took part according to those files. Otherwise `reloaded` is empty.
  virtual void on_store_opened(std::span<const StoredHardState> hard_states,
                               std::vector<StoredReplica> reloaded) = 0;
  /// Whether some log's position in `hard_states` is below a position that the store has already
  /// confirmed to this process.
  virtual bool has_lost_entries(std::span<const StoredHardState> hard_states) = 0;
  /// Called after a flush has emptied the store.
  virtual void on_store_wiped() = 0;
  virtual void on_store_ready() = 0;
  /// Called when the store may have lost data. The node has then taken a new `incarnation`, a value
  /// which shows its peers that its earlier votes no longer count.
  virtual void on_new_incarnation(const Incarnation& incarnation) = 0;

  /// record_count() forwards to RecordIndex::count(), and has_voter_in() to Peers::has_voter_in().
  virtual std::uint64_t record_count() const = 0;
  virtual bool has_voter_in(const Stamp& epoch) const = 0;

 protected:
  ~LocalStateHost() = default;
};

/// Sends the statuses that StatusSchedule finds due.
class StatusSender {
 public:
  /// Sends this node's status to a connected peer, as soon as the peer has answered the previous
  /// one.
  virtual void exchange(NodeId id) = 0;

 protected:
  ~StatusSender() = default;
};

/// Whether this node can work with a peer.
enum class Compatibility : std::uint8_t {
  Compatible,
  OtherRules,  // The peer differs in a setting that must be equal on all nodes.
  Outdated,    // The peer's release is too old (NodeStatus::is_outdated()).
};

/// Receives the events of StatusExchange, and adds to the statuses that it sends.
class StatusObserver {
 public:
  /// Called when the peer has answered a Status for the first time on its present connection.
  virtual void on_peer_greeted(NodeId id) = 0;
  /// Called when the peer has answered a Status that this node sent at `asked_at`.
  virtual void on_peer_replied(NodeId id, base::SteadyTime asked_at) = 0;
  virtual void on_peer_down(NodeId id) = 0;

  /// Returns the condition that this node reports in its status, such as Serving or Recovering.
  virtual Condition condition() const = 0;
  /// Adds the state of the logs to an outgoing status.
  virtual void extend_status(NodeId receiver, NodeStatus& status) = 0;
  /// Reads the state of the logs from a peer's status, and returns whether this node can work with
  /// the peer.
  virtual Compatibility absorb_status(NodeId sender, const NodeStatus& status) = 0;

 protected:
  ~StatusObserver() = default;
};

/// A callback that receives the reply to a request, or null for a refusal. It may move from the
/// reply.
template <typename Reply>
using Respond = base::Callback<void(Reply*)>;

/// Serves the requests of peers and of this node itself. Each function calls `respond` exactly
/// once, possibly before it returns.
class RequestHandler {
 public:
  virtual ~RequestHandler() = default;

  virtual members::Hello greet(const members::Hello& hello) = 0;

  virtual void serve(NodeId sender, Status request, Respond<Status> respond) = 0;
  virtual void serve(NodeId sender, Put request, Respond<PutReply> respond) = 0;
  virtual void serve(NodeId sender, Read request, Respond<ReadReply> respond) = 0;
  virtual void serve(NodeId sender, Submit request, Respond<SubmitReply> respond) = 0;
  virtual void serve(NodeId sender, Prepare request, Respond<PrepareReply> respond) = 0;
  virtual void serve(NodeId sender, Accept request, Respond<AcceptReply> respond) = 0;
  virtual void serve(NodeId sender, Fetch request, Respond<FetchReply> respond) = 0;
  virtual void serve(NodeId sender, Hint request, Respond<HintReply> respond) = 0;
  virtual void serve(NodeId sender, Purge request, Respond<PurgeReply> respond) = 0;
  virtual void serve(NodeId sender, const Digests& request, Respond<DigestsReply> respond) = 0;
  virtual void serve(NodeId sender, const List& request, Respond<ListReply> respond) = 0;
  virtual void serve(NodeId sender, const Inspect& request, Respond<InspectReply> respond) = 0;
  virtual void serve(NodeId sender, const Flush& request, Respond<FlushReply> respond) = 0;
  virtual void serve(NodeId sender, Survey request, Respond<SurveyReply> respond) = 0;
  virtual void serve(NodeId sender, const Forward& request, Respond<ForwardReply> respond) = 0;
  virtual void serve(NodeId sender, Browse request, Respond<BrowseReply> respond) = 0;
  virtual void serve(NodeId sender, const Export& request, Respond<ExportReply> respond) = 0;
  virtual void serve(NodeId sender, const Stage& request, Respond<StageReply> respond) = 0;
  virtual void serve(NodeId sender, const Describe& request, Respond<MemberProfile> respond) = 0;
  virtual void serve(NodeId sender, const members::Proposal& request,
                     Respond<members::ProposalReply> respond) = 0;
};

}  // namespace kvferry::convergence
