// NodeState: what a node saves about itself. The state is in the same store as the keys, so a store
// that loses its data or is restored from a snapshot loses or restores the state with it.
//
// A Stamp is a logical timestamp, a ballot is a Paxos proposal number, and a repair round is one
// comparison of all keys with a peer. A PlaceSet is a set of positions on the ring.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/result.h"
#include "ring/model/doubt.h"
#include "ring/model/log_state.h"
#include "ring/model/member_list.h"
#include "ring/model/place_set.h"
#include "ring/model/store_trace.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// How far the node has come in switching to `convergence: on`, under which every write gets a
/// version.
enum class Phase : std::uint8_t {
  Starting,  // The node holds requests back until it knows whether the ring uses versions.
  /// Some member does not have `convergence: on` yet, so requests run without versions.
  Waiting,
  /// This node versions its writes, but still applies unversioned writes from its peers.
  Switched,
  Enforced,  // All members version their writes, so this node refuses unversioned writes.
};

struct NodeState {
  /// Shows which node has saved this state: a hash of the node's id and of the settings that place
  /// keys on the ring. A node ignores a stored state with another hash. In a Status message, the
  /// field carries the ring's id instead, if the ring has an id.
  std::uint64_t owner = 0;
  Phase phase = Phase::Starting;
  /// A timestamp that the node renews whenever its store may have lost data, so that peers can tell
  /// its earlier votes from its later votes.
  Stamp incarnation{};
  /// The timestamp of the last flush of all databases. Nodes with different epochs exchange no
  /// data.
  Stamp epoch{};
  /// When the last anti-entropy round began that compared this node's keys with all other replicas.
  /// The node has every write from before that time.
  Stamp synced{};
  Stamp horizon{};  // Tombstones up to this timestamp may have been purged.
  /// An upper bound on the Paxos ballots that the node has promised. The promises themselves are
  /// only in memory, so a restarted node acts as if it had promised this ballot.
  Stamp ceiling{};
  /// The ring positions whose keys the node owns, according to the last ring layout that it knows.
  PlaceSet owned{};
  /// The owned ring positions for which the node has all the data, because it has finished
  /// recovering them from other replicas. The node votes only for the keys at those positions.
  PlaceSet complete{};
  /// Ring positions that the node does not own any more. It keeps their keys until it has made sure
  /// that the new owners have them.
  PlaceSet outgoing{};
  bool has_adopted = false;
  /// The node began to serve as the ring's only member, and has not met another member since.
  bool is_solo = false;
  std::vector<RosterEntry> roster{};
  // fields() omits the following members, so they are in neither a Status message nor storage
  // format 1.
  LogState log{};
  Ordering ordering{};
  /// The value of `ordering_datacenter` in the configuration file when the node last acted on that
  /// setting. It lets the node notice that an operator has changed the file.
  std::string ordering_in_file{};
  /// Whether the store confirms a write only after an fsync (StoreOpening::syncs_writes).
  bool syncs_writes = false;
  /// The member list and its Paxos state. Storage formats 1 and 2 omit them.
  ListState members{};
  /// The marks of this node's store and of its peers' stores, which need storage format 4. The node
  /// sets this once the ring has a list of members, and never clears it again.
  std::optional<StoreTrace> trace{};
  /// Which stores the node distrusts. Storage format 4 saves this after `trace`, and with an
  /// earlier format it is only in memory.
  DoubtState doubts{};

  static auto fields(auto& self) {
    return std::tie(self.owner, self.phase, self.incarnation, self.epoch, self.synced, self.horizon,
                    self.ceiling, self.owned, self.complete, self.outgoing, self.has_adopted,
                    self.is_solo, self.roster);
  }
  friend bool operator==(const NodeState&, const NodeState&) = default;
};

/// The latest storage format of a NodeState. The format is the first byte of the stored state, and
/// also applies to the keys' version records in the same store.
///
/// A node writes format 1 until the ring has switched to replicated logs, format 2 until the ring
/// has an id, and format 3 until it has a list of members.
inline constexpr std::uint8_t kNodeStateFormat = 4;

bool is_well_formed(const std::vector<StoredReplica>& replicas) noexcept;

/// Returns the format byte, then the state's fields in the encoding of codec.h, and then a checksum
/// (hash_bytes()) of those two parts.
std::string serialize(const NodeState& state);
/// Decodes the result of serialize().
/// Errors: Unsupported if a later release has written the bytes, and InvalidInput if they are
/// damaged.
base::Result<NodeState> parse_node_state(std::string_view bytes);

}  // namespace kvferry::convergence
