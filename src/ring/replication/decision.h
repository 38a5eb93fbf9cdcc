// Decision: what has become of one request among the copies of its key, once all have spoken.
//
// It feeds the decision log and the count of missed writes, and is where hinted handoff and read
// repair will hear of their work.
//
// Threads:   one user at a time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "ring/replication/quorum.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

/// Which request it is, from when it was parsed.
struct RequestSpan {
  std::string_view command{};  // Of a table: it lives as long as the program.
  std::uint64_t session = 0;
  base::SteadyTime started{};
};

/// Valid while it is handed over.
struct Decision {
  const RequestSpan& span;
  const Quorum& quorum;  // It is over.
  std::span<const Replica> replicas;
};

/// "agreed", "first_error" ...
std::string_view name_of(Quorum::Rule rule) noexcept;

/// "10.0.0.1:8101=winner,10.0.0.2:8101=divergent": the copies that were chosen, nodes of `ring`.
std::string describe_votes(const Decision& decision, const Ring& ring);

/// Nodes that are told apart in MissedWrites; further ones count as kOtherNodes.
inline constexpr std::size_t kMissingNodesMax = 1024;
inline constexpr std::string_view kOtherNodes = "other";

/// Which writes copies have missed, whose copies, and since when.
class MissedWrites {
 public:
  /// Texts live as long as the program.
  struct Kind {
    std::string_view command;
    std::string_view reason;
    bool is_forward = false;  // The other racks of the node's datacenter may lack it too.

    friend auto operator<=>(const Kind&, const Kind&) = default;
  };
  struct OfNode {
    base::SteadyTime first = base::SteadyTime::max();  // When those writes came from their clients.
    base::SteadyTime last = base::SteadyTime::min();
    std::map<Kind, std::uint64_t> counts{};
  };
  using Nodes = std::map<std::string, OfNode, std::less<>>;

  /// Counts those of `ring` that have missed the request. Allocates for the first of a kind only.
  void add(const Decision& decision, const Ring& ring);
  void add(const MissedWrites& other);
  /// By their names.
  const Nodes& nodes() const noexcept { return nodes_; }

 private:
  OfNode& widen(std::string_view node, base::SteadyTime first, base::SteadyTime last);

  Nodes nodes_;
};

}  // namespace kvferry::ring
