// The leader's own step of a batch: runs its commands on the local store under a ballot.
// A leader is the replica that orders the updates of a key, a batch is the commands that it runs
// together, and a ballot is the logical timestamp under which it leads.
//
// Threads: one.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/base/callback.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class Acceptor;
class LocalReplica;
struct NodeContext;

/// The spans stay valid until the execution has ended.
struct Execution {
  std::span<const std::string> keys{};
  std::span<const KeyState> expected{};  // Only the versions and digests count.
  Version version{};
  std::span<const std::string> commands{};
  bool is_overwrite = false;
};

struct Executed {
  enum class Outcome : std::uint8_t {
    NotRun,    // The keys have other versions, the ballot is too low, or the replica does not vote.
    Rejected,  // The store refused one command; see Written.
    Unknown,   // The store failed, and may have run the commands.
    Done,
  };

  Outcome outcome = Outcome::NotRun;
  Vote vote{};
  std::vector<KeyState> before{};
  Written written{};
};

/// `done` may run before this returns.
void execute_locally(NodeContext& node, LocalReplica& replica, Acceptor& acceptor,
                     const Execution& execution, base::Callback<void(Executed&&)> done);

}  // namespace kvferry::convergence
