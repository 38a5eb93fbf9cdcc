// The interfaces through which the classes of this module call the parts above them.
//
// Threads: one.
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

/// Does the work that NodeRuntime schedules.
class JobRunner {
 public:
  /// Lets the background jobs look for work. `has_news` is false if the members have not changed.
  virtual void run_jobs(bool has_news) = 0;
  /// Sends this node's status to every peer that is connected.
  virtual void send_statuses() = 0;

 protected:
  ~JobRunner() = default;
};

/// Follows the life cycle of the store, for LocalState.
class LocalStateHost {
 public:
  /// The node has taken over the state that its store had saved.
  virtual void on_state_loaded(const NodeState& stored) = 0;
  /// `reloaded` has the stored replicas of a store that has restarted from files, which may be out
  /// of date.
  virtual void on_store_opened(std::span<const StoredHardState> hard_states,
                               std::vector<StoredReplica> reloaded) = 0;
  /// Whether a log's position in these hard states is below one that the store has confirmed.
  virtual bool has_lost_entries(std::span<const StoredHardState> hard_states) = 0;
  /// A flush has emptied the store.
  virtual void on_store_wiped() = 0;
  virtual void on_store_ready() = 0;
  /// The store may have lost data, so the node has taken this incarnation.
  virtual void on_new_incarnation(const Incarnation& incarnation) = 0;

  /// These two work like RecordIndex::count() and Peers::has_voter_in().
  virtual std::uint64_t record_count() const = 0;
  virtual bool has_voter_in(const Stamp& epoch) const = 0;

 protected:
  ~LocalStateHost() = default;
};

/// Sends the statuses that StatusSchedule finds due.
class StatusSender {
 public:
  /// Sends this node's status to a connected peer, as soon as no earlier one is outstanding.
  virtual void exchange(NodeId id) = 0;

 protected:
  ~StatusSender() = default;
};

/// Whether this node can work with a peer.
enum class Compatibility : std::uint8_t {
  Compatible,
  OtherRules,  // Its settings differ.
  LacksLogs,   // The ring has switched to protocol 2, which its release lacks.
};

/// Takes part in the exchanges of StatusExchange.
class StatusObserver {
 public:
  /// The peer has answered a Status for the first time on its present link.
  virtual void on_peer_greeted(NodeId id) = 0;
  /// The peer has answered a Status that this node sent at `asked_at`.
  virtual void on_peer_replied(NodeId id, base::SteadyTime asked_at) = 0;
  virtual void on_peer_down(NodeId id) = 0;

  /// Returns the state that the node announces to its peers.
  virtual Condition condition() const = 0;
  /// Adds the state of the logs to an outgoing status.
  virtual void extend_status(NodeId receiver, NodeStatus& status) = 0;
  /// Takes that state from a peer's status, and returns whether this node can work with the peer.
  virtual Compatibility absorb_status(NodeId sender, const NodeStatus& status) = 0;

 protected:
  ~StatusObserver() = default;
};

/// Receives a reply, which it may move from, or null for a refusal.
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
