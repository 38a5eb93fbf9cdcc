// Scripted mistakes and races of the list of members that random runs rarely reach. Each returns
// the first violation of an invariant, or an empty string.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "ring/engine/engine.h"
#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim {

/// A LogStage with the steps of an operator.
class MemberStage : public LogStage {
 public:
  explicit MemberStage(std::uint64_t seed, std::size_t racks = 3,
                       Safeguard removed = Safeguard::None);

  /// Starts an empty host that no member's seeds name. It has the name of `like`, or a new rack.
  Machine& start_newcomer(const Machine* like = nullptr);
  /// Starts such a host in the rack of `mate`, from which it would take all keys.
  Machine& start_rack_mate(const Machine& mate);
  /// Makes the checks count `newcomer`, and no longer `predecessor`.
  void count_as_member(Machine& newcomer, Machine* predecessor = nullptr);
  base::Result<void> add(MemberIndex seat, const Machine& newcomer, bool is_forced = false);
  base::Result<void> remove(MemberIndex seat, const Machine& member, bool is_forced = false);
  /// Makes the two machines refuse each other's connections, or accept them again.
  void set_cut(const Machine& one, const Machine& other, bool is_cut);
  /// The same between the machine and all other members but `spared`, which may be null.
  void set_apart(const Machine& machine, bool is_cut, const Machine* spared = nullptr);
  bool acknowledges(Machine& machine, ring::Consistency level = ring::Consistency::DcQuorum);
  static bool has_notice(const Machine& machine, Notice::Kind kind);
  /// Fails the run if two nodes have ever stored different lists for one generation.
  void forbid_forks();

 private:
  Machine& start_unlisted(Machine& newcomer);
  void check_forks();

  std::map<std::uint64_t, MemberList> decided_;
};

std::string run_request_on_foreign_store(std::uint64_t seed, Safeguard removed);
std::string run_empty_node_between_rings(std::uint64_t seed, Safeguard removed);
std::string run_stranger_at_members_address(std::uint64_t seed, Safeguard removed);
std::string run_twin_of_a_member(std::uint64_t seed, Safeguard removed);
std::string run_removal_by_minority(std::uint64_t seed, Safeguard removed);
std::string run_rival_proposers(std::uint64_t seed, Safeguard removed);
std::string run_silent_decision(std::uint64_t seed, Safeguard removed);
std::string run_forgotten_acceptance(std::uint64_t seed, Safeguard removed);
std::string run_removal_of_last_witness(std::uint64_t seed, Safeguard removed);
std::string run_loss_after_removal(std::uint64_t seed, Safeguard removed);

}  // namespace kvferry::convergence::sim
