// Operation: one client request, classified for the engine, and its result.
// The engine versions the keys of a ring node. A key's owners are the nodes that hold its replicas.
//
// Threads: plain values.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/callback.h"
#include "ring/model/environment.h"
#include "ring/model/outcome.h"
#include "ring/topology/consistency.h"

namespace kvferry::convergence {

struct Operation {
  enum class Kind : std::uint8_t {
    Read,       // Without keys, its command is an encoded KeyQuery.
    Overwrite,  // Has one key, does not depend on its old value, and cannot fail for its arguments.
    Update,     // Any other write.
    Flush,      // Has no keys, and a KeyQuery for FLUSHDB. It has a reply only if a store refuses.
  };

  Kind kind = Kind::Read;
  ring::Consistency level = ring::Consistency::DcOne;
  /// Distinct, and all with the same owners.
  std::vector<std::string> keys{};
  std::string command{};     // The whole request, in the store's protocol.
  bool runs_alone = false;   // The update must not share a Paxos round, like memcached's `cas`.
  bool is_flushall = false;  // The flush is Redis's FLUSHALL, which a store may forbid separately.
  bool lists_own_slots = false;  // The KeyQuery comes from a client of `cluster_listen`.
  /// If it is set, it returns whether the client of a flush has disconnected.
  std::function<bool()> has_left{};
};

struct OperationResult {
  Outcome outcome = Outcome::NotExecuted;
  std::string reply{};  // With NotExecuted, it may say why.
};

using OperationHandler = base::Callback<void(OperationResult&&)>;

/// A worker takes no more requests into a batch once it has reached either limit.
inline constexpr std::size_t kBatchRequestsMax = 1024;
inline constexpr std::size_t kBatchRequestBytesMax = std::size_t{256} << 10;

/// Requests with keys. In a range's log they take effect in their order, and without a log those
/// of each key do. Batches that are open at the same time may take effect in any order.
struct RequestBatch {
  /// What the engine must know about the client of a blocking request or a flush.
  struct Waiter {
    /// Whether it has closed its connection, even if its own thread has yet to notice.
    std::function<bool()> has_left;
    /// Its thread sets this when it closes the connection. No attempt is sent afterwards.
    std::atomic<bool> is_abandoned = false;
    bool polls = false;  // Time alone may let the request succeed.
    // Only the engine uses the rest until the result.
    bool has_waited = false;  // The request has found nothing before.
    NodeId proxy = 0;         // The node that its last attempt was forwarded to, if any.
  };
  /// How a request runs if the batch needs no log.
  struct Unordered {
    ring::Consistency level = ring::Consistency::DcOne;
    bool runs_alone = true;  // As in Operation.
  };

  ring::Consistency level = ring::Consistency::DcQuorum;
  std::string requests{};  // Encoded LogRequests (model/batch.h), normally of one range.
  // How many there are of each kind.
  std::uint32_t reads = 0;
  std::uint32_t overwrites = 0;
  std::uint32_t updates = 0;
  /// Some are compound (model/compound.h). Each of those counts as a read or as an update.
  bool is_compound = false;
  /// One for each request, or none. Without them, each request runs alone at the batch's level.
  std::vector<Unordered> unordered{};
  std::shared_ptr<Waiter> waiter{};  // A flush has one, and an Attempt may.
  bool is_flush = false;  // As in log::Submission. It has no requests, and counts as one update.
  std::uint32_t flush_scope = 0;  // The same.

  std::size_t size() const noexcept { return std::size_t{reads} + overwrites + updates; }
  bool is_read() const noexcept { return reads == size(); }
};

struct BatchResult {
  std::string replies{};            // One encoded string for each request, as in OperationResult.
  std::vector<Outcome> outcomes{};  // Of each request; empty if all are Done.
  /// The first request whose keys are in several ranges. Neither it nor a later one was executed.
  std::optional<std::size_t> stopped_at{};
};

using BatchHandler = base::Callback<void(BatchResult&&)>;

struct LogRequest;

/// Appends `request` to the batch, and counts it.
void add_request(RequestBatch& batch, const LogRequest& request);
/// Returns one result for each request of the batch.
std::vector<OperationResult> unpack_results(const BatchResult& result);

/// Whether a range's log serves such a request. The others need no leader.
constexpr bool needs_log(Operation::Kind kind, ring::Consistency level,
                         bool is_in_ordering_datacenter, bool orders_remote_writes) noexcept {
  if (kind == Operation::Kind::Read && level == ring::Consistency::DcOne) {
    return false;
  }
  return is_in_ordering_datacenter || kind == Operation::Kind::Update ||
         level == ring::Consistency::DcEachSafeQuorum ||
         (orders_remote_writes && kind == Operation::Kind::Overwrite &&
          level != ring::Consistency::DcOne);
}

}  // namespace kvferry::convergence
