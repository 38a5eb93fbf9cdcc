// Operation: one client request, classified for the engine, and its result.
// The engine versions the keys of a ring node. A key's owners are the nodes that hold its replicas.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/callback.h"
#include "ring/topology/consistency.h"

namespace kvferry::convergence {

struct Operation {
  enum class Kind : std::uint8_t {
    Read,
    Overwrite,  // Has one key, does not depend on its old value, and cannot fail for its arguments.
    Update,     // Any other write.
    Flush,      // Has neither keys nor a command. Its result has a reply only if a store refuses.
  };

  Kind kind = Kind::Read;
  ring::Consistency level = ring::Consistency::DcOne;
  /// Distinct, and all with the same owners. Single-key updates take effect in the order in which
  /// they are given to the engine. The caller orders all other requests of a client.
  std::vector<std::string> keys{};
  std::string command{};     // The whole request, in the store's protocol.
  bool runs_alone = false;   // The update must not share a batch, like memcached's `cas`.
  bool is_flushall = false;  // The flush is Redis's FLUSHALL, which a store may forbid separately.
};

struct OperationResult {
  enum class Outcome : std::uint8_t {
    Done,         // `reply` is for the client. It may be an error of the store.
    NotExecuted,  // Too few replicas were available, and nothing has changed.
    Unknown,      // The write may take effect, now or later.
  };

  Outcome outcome = Outcome::NotExecuted;
  std::string reply{};
};

using OperationHandler = base::Callback<void(OperationResult&&)>;

}  // namespace kvferry::convergence
