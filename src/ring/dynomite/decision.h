// A Decision describes the outcome of one request after all its replicas have replied or failed. It
// feeds the decision log and the count of missed writes.
//
// Threads: one at a time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "ring/dynomite/quorum.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

/// Identifies a request in the log.
struct RequestSpan {
  std::string_view command{};  // Points into a static table.
  std::uint64_t session = 0;
  base::SteadyTime started{};
};

/// The references are valid only during the callback that receives the decision.
struct Decision {
  const RequestSpan& span;
  const Quorum& quorum;  // Its is_over() is true.
  std::span<const Replica> replicas;
};

/// Returns a name such as "agreed" or "first_error".
std::string_view name_of(Quorum::Rule rule) noexcept;

/// Lists the chosen replicas, such as "10.0.0.1:8101=winner,10.0.0.2:8101=divergent".
std::string describe_votes(const Decision& decision, const Ring& ring);

/// MissedWrites tracks this many nodes separately, and counts further ones as kOtherNodes.
inline constexpr std::size_t kMissingNodesMax = 1024;
inline constexpr std::string_view kOtherNodes = "other";

/// Counts the writes that each node has missed, by command and reason.
class MissedWrites {
 public:
  /// The texts must be static.
  struct Kind {
    std::string_view command;
    std::string_view reason;
    bool is_forward = false;  // The other racks of the node's datacenter may lack it too.

    friend auto operator<=>(const Kind&, const Kind&) = default;
  };
  struct OfNode {
    base::SteadyTime first = base::SteadyTime::max();  // Arrival times of the missed writes.
    base::SteadyTime last = base::SteadyTime::min();
    std::map<Kind, std::uint64_t> counts{};
  };
  using Nodes = std::map<std::string, OfNode, std::less<>>;

  /// Counts the nodes that missed the write. It allocates only for a new node or kind.
  void add(const Decision& decision, const Ring& ring);
  void add(const MissedWrites& other);
  /// The map is keyed by node name.
  const Nodes& nodes() const noexcept { return nodes_; }

 private:
  OfNode& widen(std::string_view node, base::SteadyTime first, base::SteadyTime last);

  Nodes nodes_;
};

}  // namespace kvferry::ring
