// Placement maps each key of a pool to a server.
//
// It is built from the pool's options, its servers and their liveness, and is immutable. When a
// server goes down or returns, the control thread builds a new one and sends it to the workers, so
// lookups take no lock. A returned index is a position in the original list of servers.
//
//   key --filter--> hashed part --hash--> number --distribution--> server
//
// key_hash.h has the filters and hashes, hash_ring.h has ketama, and spread_hash.h has jump and
// rendezvous. mcrouter_hash.h has mcrouter's distributions. Modula and random are implemented here.
//
// Every option that twemproxy 0.5.0 has gives the same placement as there, which explains these
// rules:
// - Servers are sorted by the length and then the bytes of their names, so their order in the file
//   does not matter. Jump keeps the file's order, as does modula with predixy's hashes crc16_slot
//   and atol.
// - Servers that are not live count towards neither the total weight nor the number of servers.
// - A single live server is selected without hashing.
//
// Errors: only make() can fail, on unsupported options.
// Threads: any thread may call select() and explain(). make() and shares() allocate.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/placement/hash_ring.h"
#include "proxy/placement/placement_options.h"
#include "proxy/placement/server_options.h"
#include "proxy/placement/slot_range.h"
#include "proxy/placement/spread_hash.h"

namespace kvferry::placement {

/// Means that no server is live or, from explain(), that each request picks a random one.
inline constexpr std::uint32_t kNoServer = std::numeric_limits<std::uint32_t>::max();

/// make() refuses a ring with more points than this.
inline constexpr std::uint64_t kRingPointsMax = std::uint64_t{1} << 24;

class Placement {
 public:
  /// Describes how a key was placed, for `kvferry explain`.
  struct Explained {
    std::string_view hashed_part;  // View into the key.
    std::uint64_t hash = 0;        // Set even if the placement does not use it.
    std::optional<std::uint32_t> ring_point;
    std::uint32_t index = kNoServer;
    std::string reason;  // A phrase without a final period.
  };

  /// One server's share, as fractions of all keys.
  struct Share {
    std::uint64_t points = 0;  // Ring points, or slots of modula.
    double expected = 0;       // According to its weight.
    double actual = 0;         // According to the distribution, on average.
  };

  /// Selects where the keys of a server go while it is not live.
  enum class Absent : std::uint8_t {
    LeftOut,    // Keys are placed as if it did not exist.
    Succeeded,  // They go to the next live server, and all other keys stay where they are.
    Vacant,     // They get kNoServer, and all other keys stay where they are.
  };

  /// `is_live` has one entry for each server. An empty list of servers is allowed.
  static base::Result<std::shared_ptr<const Placement>> make(
      const PlacementOptions& options, const std::vector<ServerOptions>& servers,
      const std::vector<bool>& is_live, Absent absent = Absent::LeftOut);

  /// Places keys as a Redis Cluster does. `slots` has the slots of each shard, which are below
  /// kSlotCount and do not overlap. A key in any other slot has no server.
  static std::shared_ptr<const Placement> make_cluster(
      std::span<const std::vector<SlotRange>> slots);

  /// Returns the shard that owns a cluster's `slot`, or kNoServer. Requires make_cluster().
  /// `slot` must be below kSlotCount.
  std::uint32_t shard_of_slot(std::uint32_t slot) const noexcept {
    const std::uint16_t shard = cluster_slots_[slot];
    return shard == kUnassigned ? kNoServer : shard;
  }

  /// Returns the index of the server of `key`, or kNoServer. Only the random distribution uses
  /// `random_state`, which is any number that the worker keeps between calls.
  std::uint32_t select(std::string_view key, std::uint64_t& random_state) const noexcept;

  /// Sets `indexes[i]` to select() of `words[i * stride]`, which is faster than one call per key.
  /// It fills all of `indexes`, so `words` must have an element at each of those positions.
  void select_each(std::span<const std::string_view> words, std::size_t stride,
                   std::span<std::uint32_t> indexes, std::uint64_t& random_state) const noexcept;

  /// Returns whether a key always gets the same server, which is false only for random.
  bool is_stable() const noexcept { return rule_ != Rule::Random; }

  /// Returns the part of `key` that is hashed.
  std::string_view hashed_part(std::string_view key) const noexcept;

  Explained explain(std::string_view key) const;

  /// Returns one entry for each server in list order, with zeros for servers that are not live.
  std::vector<Share> shares() const;

 private:
  /// The lookup method, which depends on the distribution and the number of live servers.
  enum class Rule : std::uint8_t {
    Nothing,
    OnlyOne,
    Ring,
    Modula,
    Random,
    Jump,
    Module,
    Rendezvous,
    Cluster,
    Mcrouter,  // The hash is a position in order_.
  };
  static constexpr std::uint16_t kUnassigned = 0xffff;

  struct LiveServer {
    const ServerOptions* options = nullptr;
    std::string name;  // The sort key.
    std::uint32_t index = 0;
    double ch3_weight = 1;
  };

  Placement(PlacementOptions options, std::size_t server_count);

  void build(const std::vector<LiveServer>& live);
  void build_ring(const std::vector<LiveServer>& live);
  void build_slots(const std::vector<LiveServer>& live);
  void build_rendezvous(const std::vector<LiveServer>& live);
  void succeed(const std::vector<bool>& is_live);

  std::string_view part_of(std::string_view key) const noexcept;
  /// Twemproxy never hashes an empty key, and takes 0 for its hash.
  bool is_unhashed(std::string_view part) const noexcept {
    return part.empty() && options_.filter == KeyFilter::HashTag;
  }
  std::uint64_t hash_of(std::string_view part) const noexcept;
  std::uint32_t mcrouter_position(std::string_view part) const noexcept;
  std::uint32_t index_of(std::uint64_t hash) const noexcept;
  std::uint32_t slot_owner(std::uint64_t slot) const noexcept;
  std::uint32_t draw(std::uint64_t& random_state) const noexcept;
  std::string reason_of(std::uint64_t hash) const;

  PlacementOptions options_;
  Rule rule_ = Rule::Nothing;
  HashRing ring_;
  Rendezvous rendezvous_;
  // Live servers: in the order of the file for jump and predixy's modula, else by name.
  std::vector<std::uint32_t> order_;
  std::vector<std::uint32_t> weights_;  // Parallel to order_.
  std::vector<double> ch3_weights_;     // Parallel to order_, or empty.
  std::vector<std::uint64_t>
      slots_end_;                     // Parallel to order_: the end of each server's modula slots.
  std::vector<std::uint32_t> slots_;  // Owner of each slot when there are few; else empty.
  std::vector<std::uint16_t> cluster_slots_;  // The shard of each slot of a Redis Cluster.
  std::uint64_t slot_count_ = 0;
  std::size_t server_count_ = 0;
};

}  // namespace kvferry::placement
