// The objects and the ring description that an Engine is constructed with, and the Routing that the
// Engine reports back for the worker threads.
//
// Threads: The types are plain values, which any thread may copy.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/callback.h"
#include "ring/hints/hint_queues.h"
#include "ring/model/directory.h"
#include "ring/model/environment.h"
#include "ring/model/node_state.h"
#include "ring/model/settings.h"
#include "ring/model/store.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/consistency.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

NodeId id_of(const ring::RingNode& node);
/// Returns a hash of a node's id and of the settings that map keys to nodes. The node saves the
/// hash in its store as NodeState::owner, so that it can later tell whether the store was written
/// under the same id and settings.
std::uint64_t state_owner_of(NodeId node, const ring::RingOptions& options);

/// What the worker threads need to know to route their clients' requests.
struct Routing {
  Phase phase = Phase::Starting;
  /// Applies only in Phase::Starting, in which worker threads normally hold their clients' requests
  /// back. If set, they pass the requests to the engine instead, which fails them.
  bool refuses_requests = false;
  /// The members whose store must not answer a read on its own, as it normally does at DC_ONE. For
  /// example, such a store lacks some of its keys, or holds keys that it does not own.
  std::vector<NodeId> incomplete{};
  /// The members and the other addresses to connect to. It is null while service discovery alone
  /// decides which nodes to connect to.
  std::shared_ptr<const Directory> directory{};
  /// The reason why the node must refuse every request, or empty. The text has static storage.
  std::string_view exclusion{};
  bool is_store_ready = false;  // The store is open, and belongs to this ring.
  /// The store has all its keys, and the node leads or is caught up with the log of each of its
  /// ranges.
  bool is_up_to_date = false;
  /// `is_up_to_date` holds, and no repair has recently replaced a key in the store.
  bool is_steady = false;
  /// A majority of the members has different ring settings from this node, so this node's bucket
  /// types (key prefixes with their own settings) may be wrong.
  bool is_outvoted = false;
  /// The sum of the ids of all nodes that have not left, as a checksum of the membership. A worker
  /// thread receives the ring's members separately from this Routing, and may use `incomplete` only
  /// if those members have the same sum.
  std::uint64_t members_sum = 0;
  /// The ring positions that this node owns. The store may also hold keys of other positions, while
  /// those keys move to or from this node.
  PlaceSet owned{};
  bool has_several_ranges = false;
  /// Counts how often the operator's command `ring force` has made this process empty its store in
  /// favor of another node's data. Each time the count grows, the node must also drop its Redis
  /// function libraries (FUNCTION LOAD).
  std::uint32_t histories_given_up = 0;
  /// The amount to add to the machine's wall clock when computing expiry times.
  std::int64_t clock_correction_ms = 0;
  /// Roughly the ring's time minus the steady clock, for ring_unix_ms(). See
  /// NodeClock::anchor_ms().
  std::optional<std::int64_t> clock_anchor_ms{};

  /// The datacenter in which the leaders of the replicated logs run; empty while the ring has no
  /// logs. A request goes through a log if needs_log() holds for it, unless one of its keys has a
  /// prefix (bucket type) in `unlogged_buckets`.
  std::string log_datacenter{};
  bool is_in_log_datacenter = false;
  bool orders_remote_writes = false;
  /// The bucket types (key prefixes) whose requests bypass the replicated logs, because they are
  /// configured to have their writes ordered in a datacenter other than `log_datacenter`.
  std::vector<std::string> unlogged_buckets{};
  /// The numbered Redis databases that all members can hold. Clients can use them only once the
  /// ring has replicated logs.
  DatabaseLimits databases{};

  friend bool operator==(const Routing&, const Routing&) = default;
};

class EngineHost {
 public:
  virtual void on_routing(const Routing& routing) = 0;
  /// Returns why the ring should keep its `present` ranges instead of those of `next`, or an empty
  /// string. Only the host sees which requests the clients send.
  virtual std::string obstacle_of_split(const ring::Ring& /*present*/, const ring::Ring& /*next*/) {
    return {};
  }

 protected:
  ~EngineHost() = default;
};

struct EngineDependencies {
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
  /// A hash of the settings in `buckets` that decide, for each key prefix, whether its keys are
  /// versioned and which datacenter orders their updates. The hash must be equal on all nodes.
  std::uint64_t buckets_hash = 0;
  bool is_known = true;  // False until a seed provider has named the ring's nodes.
  /// The address at which peers can reach this node; empty if the configuration file gives none.
  std::string own_address{};
  /// The connections that the Network maintains. They follow changes of Routing::directory with a
  /// delay.
  std::vector<Destination> links{};
  /// This node's configured consistency levels. The engine uses them only to warn if its peers have
  /// different levels.
  ring::Consistency read_level = ring::Consistency::DcQuorum;
  ring::Consistency write_level = ring::Consistency::DcQuorum;
};

/// A callback that sends the reply to a peer's request. The payload is valid only during the call.
using Responder = base::Callback<void(std::string_view)>;

}  // namespace kvferry::convergence
