// ScriptExchange copies the Lua scripts and function libraries in this node's catalog to all other
// nodes, and runs the clients' FUNCTION commands that change libraries.
//
// Scripts and libraries do not travel in a range's log, because every node needs them whichever
// ranges it owns, and because they survive a flush. A node that has no scripts or libraries sends
// one message to each peer that starts, and otherwise nothing.
//
// Lifetime: The constructor's arguments must outlive this object, and must not call any of this
// object's callbacks after its destruction.
// Threads:  Only the first worker thread, which runs the replication engine, uses this code.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/engine/engine.h"
#include "ring/engine/state/join.h"
#include "ring/stores/scripts/script_catalog.h"

namespace kvferry::convergence {

/// The message type of a ScriptUpdate. EngineRunner passes these messages to the ScriptExchange, so
/// the replication engine never sees them.
inline constexpr MessageType kScriptUpdateType{96};

class ScriptExchange {
 public:
  ScriptExchange(ScriptCatalog& catalog, const Engine& engine, Environment& environment,
                 Network& network);

  /// Sends scripts and libraries to the peers, and to this node's own Redis servers, that lack
  /// them. A timer also calls this function periodically.
  void review();
  void on_request(std::string_view payload, Responder respond);
  /// Runs FUNCTION LOAD, DELETE, FLUSH or RESTORE, and copies the change to the other nodes. `done`
  /// runs once all responsive nodes have answered. The change counts as successful if at least half
  /// of this datacenter's nodes, including the one that ran it, have stored it. If this node's
  /// store is down, another node of the datacenter runs the command.
  void execute(std::string command, OperationHandler done);

 private:
  /// The state of one peer's scripts and libraries, as far as this node knows from its last
  /// exchange with that peer.
  struct Partner {
    std::uint32_t process = 0;
    std::uint64_t cache_id = 0;
    std::uint64_t script_cursor = 0;
    std::uint64_t libraries_hash = 0;
    bool has_overflowed = false;
    bool is_busy = false;
    base::SteadyTime asked_at{};
  };

  void tick();
  void review_peers();
  bool is_behind(const Partner& partner) const;
  ScriptUpdate own_update(std::uint64_t their_libraries_hash);
  /// Exchanges one ScriptUpdate with `peer`. `done` receives whether the peer has answered and,
  /// with `wants_storing`, has also installed the libraries in its servers.
  void ask(NodeId peer, bool wants_storing, StepDone done);
  void ask_all(bool wants_storing, StepDone done);
  void install(StepDone done);
  /// Asks the last of `peers` to run `command`, and the others in turn while they refuse.
  void delegate(std::string command, std::vector<NodeId> peers, OperationHandler done);
  void serve_delegated(std::string command, Responder respond);
  void run_command(std::string_view command, OperationHandler done);

  ScriptCatalog& catalog_;
  const Engine& engine_;
  Environment& environment_;
  Network& network_;
  std::map<NodeId, Partner> partners_;
  std::uint64_t cache_id_;
  std::uint64_t flushes_ = 0;
  base::SteadyTime quiet_until_{};
  /// What the last review() saw: the counter of changes to the peers, the sequence number of the
  /// newest script, the hash of the function libraries, and whether the script cache has
  /// overflowed. While these stay the same, review() need not check the peers again before
  /// `review_at_`.
  std::tuple<std::uint64_t, std::uint64_t, std::uint64_t, bool> reviewed_;
  base::SteadyTime review_at_{};
};

}  // namespace kvferry::convergence
