// StoreTrace: the marks by which the members recognize a store that was copied or rolled back.
//
// A node puts a new mark into every state that it saves, and announces the mark afterwards. Its
// peers store the latest one. A store that lacks such a mark is not the one that they have seen.
//
// Threads: plain values.
#pragma once

#include <cstddef>
#include <tuple>
#include <vector>

#include "ring/model/version.h"

namespace kvferry::convergence {

/// A store remembers this many of the processes that have used it. An older mark proves nothing.
inline constexpr std::size_t kTracedProcessesMax = 32;

/// Names one saved state of a store.
struct Mark {
  Stamp incarnation{};  // That of the state.
  Stamp stamp{};        // Its origin identifies the process. It is zero if there is no mark.

  static auto fields(auto& self) { return std::tie(self.incarnation, self.stamp); }
  friend bool operator==(const Mark&, const Mark&) = default;
};

struct PeerMark {
  NodeId node = 0;
  Mark mark{};

  static auto fields(auto& self) { return std::tie(self.node, self.mark); }
  friend bool operator==(const PeerMark&, const PeerMark&) = default;
};

struct StoreTrace {
  std::vector<Stamp> own{};      // The last mark of each process on this store, oldest first.
  std::vector<PeerMark> seen{};  // The last mark that each peer has announced.

  static auto fields(auto& self) { return std::tie(self.own, self.seen); }
  friend bool operator==(const StoreTrace&, const StoreTrace&) = default;
};

}  // namespace kvferry::convergence
