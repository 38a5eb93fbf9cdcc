// Mistakes: the operator as a source of faults. A mistake is one host with the wrong files, data or
// address, or one command without `force`. It lasts until correct() is called.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "tests/sim/convergence/simulation.h"

namespace kvferry::convergence::sim {

enum class Mistake : std::uint8_t {
  ForeignStore,        // A member starts with another ring's store,
  SwappedStore,        // or gets one while it runs.
  ForeignReplacement,  // The host that replaces a dead member has such a store.
  Stranger,            // A node of another ring calls this one.
  EmptyTwin,           // A second host starts under a member's name,
  CopiedTwin,          // with a copy of its store.
  ReplacedHostReturns,
  SeedTypo,    // One member's seeds have a wrong rack, token or address.
  StaleSeeds,  // A node is added, and some members' seeds never name it.
  RemoveAnyMember,
  ReplaceAnyMember,  // The member may be alive.
  LeaveAtAnyTime,
  RivalChanges,   // Two nodes are told to add different hosts at once.
  OtherOrdering,  // One member restarts with another `ordering_datacenter`,
  RackTypo,       // with a mistyped rack, which discovery reports,
  OtherHashTag,   // or with another `hash_tag`.
  LowItemLimit,   // One store takes smaller values than the others.
  FatalKey,       // The requests for one key break the connections of one store, or of all.
};
inline constexpr std::size_t kMistakeCount = static_cast<std::size_t>(Mistake::FatalKey) + 1;

struct ForeignRing {
  bool has_id = true;       // Otherwise its stores have node state format 2.
  bool was_flushed = true;  // Its epoch is later than any in the ring under test.
  bool had_same_hosts = false;
};

/// Runs another ring whose nodes have the names of `cluster`'s members, and returns their stores.
std::vector<StoreImage> make_foreign_stores(Run& run, Simulation& simulation, ForeignRing foreign);
/// Returns the latest list that any running host of the ring has stored.
MemberList latest_list(Cluster& cluster);
/// Fails the run unless every member has the same list, with exactly the cluster's members.
void check_lists(Run& run, Cluster& cluster);

class Mistakes {
 public:
  Mistakes(Run& run, Simulation& simulation) noexcept
      : run_(run), simulation_(simulation), cluster_(simulation.cluster()) {}

  /// Returns false, and does nothing, if the mistake is impossible now or would be a second loss.
  bool make(Mistake mistake, Machine& machine);
  /// Does what `status` advises, once the other faults have ended.
  void correct();

 private:
  StoreImage foreign_store_for(const Machine& machine);
  void empty_followers_of_foreign_store();
  bool use_foreign_store(Machine& machine, bool restarts_node);
  bool replace(Machine& machine, bool has_foreign_store);
  void start_outsider(const Machine& like, StoreImage image);
  bool restart_with_wrong_file(Machine& machine, Mistake mistake);
  void lower_item_limit(Machine& machine);
  void make_key_fatal(const Machine& machine);
  void mistype_seeds(Machine& machine);
  Machine& add_newcomer(const Machine& like, bool has_same_name);
  bool add_nodes(Machine& machine, int count);
  bool take_out(Machine& machine, bool leaves);
  bool replace_any(Machine& machine);
  void command(Machine& machine, const OperatorCommand& command);
  void send_requests_to(Machine& outsider);
  void check_unchanged(const Machine& machine);
  bool is_listed_at_own_address(const Machine& machine);
  void await_decisions();
  void retire(Machine& machine);
  void announce_all();

  Run& run_;
  Simulation& simulation_;
  Cluster& cluster_;
  std::function<void()> correction_;
  StoreImage foreign_;
  bool is_over_ = false;
};

}  // namespace kvferry::convergence::sim
