// Profile: the settings that a node reports in its handshake message (a Hello of format 2 or
// later). With profiles, the members can show an operator how a host's settings differ from theirs,
// and can agree on a change that their configuration files ask for, such as a datacenter failover.
//
// Threads: Any thread may use these plain values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "ring/model/replica_store_stats.h"

namespace kvferry::convergence::members {

/// A Profile lists at most this many of the servers behind the node's store.
inline constexpr std::size_t kProfileServersMax = 64;

struct Profile {
  // The following settings must be equal on all members. The values are from the sender's
  // configuration file.
  std::uint8_t hash = 0;
  std::uint8_t distribution = 0;
  std::string hash_tag{};
  std::uint64_t buckets_hash = 0;
  std::string ordering_datacenter{};

  /// Whether the sender's configuration file was changed to name another `ordering_datacenter` than
  /// the ring uses, which proposes a failover.
  bool proposes_failover = false;
  bool reads_at_dc_one = false;
  bool writes_at_dc_one = false;
  std::vector<ServerProcess> servers{};
  /// If the sender's store was last used under another node name (datacenter, rack and token), this
  /// is the address that the member list had for that name.
  std::string store_held_at{};
  bool lists_receiver = false;  // Whether the receiver is a member in the sender's member list.

  static auto fields(auto& self) {
    return std::tie(self.hash, self.distribution, self.hash_tag, self.buckets_hash,
                    self.ordering_datacenter, self.proposes_failover, self.reads_at_dc_one,
                    self.writes_at_dc_one, self.servers, self.store_held_at, self.lists_receiver);
  }
  friend bool operator==(const Profile&, const Profile&) = default;
};

bool is_well_formed(const Profile& profile);
/// Returns the names of the settings that must be equal and are not, as in "hash and hash_tag". If
/// the peer has sent no profile, `theirs` is null, and the result lists all such settings.
std::string name_differences(const Profile& own, const Profile* theirs);

}  // namespace kvferry::convergence::members
