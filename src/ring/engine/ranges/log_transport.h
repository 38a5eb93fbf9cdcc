// LogTransport carries the messages of all replicated logs between their replicas and the
// coordinators. A coordinator is the part of each node that submits its clients' requests to the
// logs. LogTransport also lets this node's replicas and coordinator do their pending work, once per
// event-loop iteration in which something has happened.
//
// If a node does not answer, the messages for it are relayed through a third node. A range
// therefore keeps serving every node that reaches a majority.
//
// Lifetime: The Node owns it.
// Threads: Only the engine's thread uses it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ring/log/messages.h"
#include "ring/model/environment.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class CoordinatorSide;
class LogDirectory;
class ReplicaSide;
class StatusExchange;
struct NodeContext;

struct LogFrame {
  LogHeader header{};
  log::Message message{};
};

/// Parses a log message from a peer, and validates the requests or log entries in it. Returns
/// nothing for a malformed payload.
std::optional<LogFrame> parse_log_frame(std::string_view payload);

class LogTransport {
 public:
  LogTransport(NodeContext& node, const StatusExchange& status_exchange,
               const LogDirectory& directory, ReplicaSide& replicas, CoordinatorSide& coordinator);

  /// Sends `message`, which belongs to the log with the id `ballot`, to node `to`. If `to` is this
  /// node, the message is delivered later in this event-loop iteration, and not during the call.
  void send(const Stamp& ballot, NodeId to, const log::Message& message,
            Channel channel = Channel::Requests);
  /// Sends `message` once to `relay`, which passes it on to `receivers` and may be one of them. A
  /// receiver that the relay cannot reach is sent the message separately.
  void send_through(const Stamp& ballot, NodeId relay, std::span<const NodeId> receivers,
                    const log::Message& message);
  void on_post(std::string_view payload);
  /// If this node is busy, or is about to process `bytes` bytes, this warns the peers that it may
  /// pause, so that they extend their timeouts.
  void announce_busy(std::size_t bytes);
  /// Warns the peers that this node may pause while it processes a message of `bytes` bytes, and
  /// runs `handle` once that warning has been sent. The periodic tick() cannot give the warning,
  /// because a fast link delivers a whole large message between two ticks.
  void handle_large(std::size_t bytes, base::Callback<void()> handle);
  /// Schedules the pending work of this node's replicas and coordinator for the end of this
  /// event-loop iteration.
  void wake();
  /// Rechecks which members are reachable, and starts the periodic timer if it is needed, as it is
  /// when the ring has logs. The Node calls this whenever it wakes.
  void step();
  /// Returns the members to which this node has no working connection. A large ring returns the
  /// list from the last check, because computing it for every Status message would cost too much.
  std::vector<NodeId> unreached() const;
  /// Whether this node is a ring member, and some peer has opened a connection to it. A peer sends
  /// log messages only over connections that it has opened itself, so without one no leader can
  /// answer this node.
  bool is_reachable() const;

 private:
  bool is_prompt(NodeId id) const;
  std::vector<NodeId> find_unreached() const;
  void review_links();
  void keep_ticking();
  bool reaches(NodeId relay, NodeId to) const;
  void pass_on(NodeId to, const log::Message& message, std::string_view payload);
  /// Relays a frame that has several receivers to each of them except this node. Returns whether
  /// this node is a receiver too.
  bool fan_out(LogFrame& frame);
  /// Encodes the frame into bytes_, replacing the previous contents.
  void encode_frame(const LogHeader& header, const log::Message& message);
  void trim_buffer();
  NodeId next_hop(NodeId to) const;
  /// A ShortAppend is a message with log entries from which the leader has left out large values
  /// that this node has submitted and still has (excerpts.h). If `frame` holds one, this puts the
  /// values back. Returns false if that fails, and the frame must then be dropped.
  bool complete(LogFrame& frame);
  void deliver(LogFrame frame);
  void pump();
  void tick();

  NodeContext& node_;
  const StatusExchange& status_exchange_;
  const LogDirectory& directory_;
  ReplicaSide& replicas_;
  CoordinatorSide& coordinator_;
  std::vector<LogFrame> local_;
  std::vector<LogFrame> delivering_;
  std::string bytes_;
  std::vector<NodeId> unreached_;
  /// The peers that have recently sent this node a message through a third node (a relay), which
  /// suggests that the direct link is broken. Until the given time, messages to such a peer go
  /// through a relay too.
  std::map<NodeId, base::SteadyTime> suspected_until_;
  bool is_awake_ = false;
  bool is_ticking_ = false;
};

}  // namespace kvferry::convergence
