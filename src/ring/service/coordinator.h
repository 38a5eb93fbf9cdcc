// Coordinator presents the ring as one target for Redis or memcached requests. It finds each key's
// owner group (the set of nodes that hold the key), chooses the consistency level, and splits
// commands whose keys belong to several groups. It then passes each request to the replication
// engine (engine_path.h) or to Dynomite's quorum logic (../dynomite/quorum_path.h). Requests go to
// these places:
//
//   keys of one owner group            to the replicas of that group
//   MGET, MSET, DEL ... across groups  one part per group, each with its own quorum, then merged
//   other commands across groups       an error, because no node has all the keys
//   reads without a key                to the local store
//   SCRIPT LOAD, FLUSHALL ...          to all nodes; the client gets the local store's reply
//   memcached's multi-key get          one request per key
//
// With `convergence: on`, another node stands in for a local store that is down.
//
// A request's consistency level is the first of these that is set: the request's own level, the
// connection's level, the level of the key's bucket type (a key prefix with its own settings), and
// the node's default level.
//
// Lifetime: A coordinator serves one ring with one numbering of its nodes. After a membership
// change, a new coordinator takes new requests, and the old coordinator must live until is_idle().
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/key_places.h"
#include "ring/dynomite/quorum_path.h"
#include "ring/dynomite/request_plan.h"
#include "ring/service/engine_path.h"
#include "ring/service/request_order.h"
#include "ring/service/routing_decision.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::ring {

/// Records the consistency level that each client has set with Dynomite's command
/// "DYNO_CONFIG:CONN_CONSISTENCY level". It applies to the reads and writes of that connection.
class ClientLevels {
 public:
  static constexpr std::string_view kCommand = "DYNO_CONFIG:CONN_CONSISTENCY";

  void set(std::uint64_t client, Consistency level) { levels_.insert_or_assign(client, level); }
  /// Returns the consistency levels that `client` has set, or `others` if the client has set none.
  Levels of(std::uint64_t client, const Levels& others) const {
    if (levels_.empty()) [[likely]] {
      return others;
    }
    const auto found = levels_.find(client);
    return found == levels_.end() ? others
                                  : Levels{.read = found->second,
                                           .write = found->second,
                                           .fails_over = others.fails_over};
  }
  std::optional<Consistency> find(std::uint64_t client) const {
    const auto found = levels_.find(client);
    return found == levels_.end() ? std::nullopt : std::optional(found->second);
  }
  bool is_empty() const noexcept { return levels_.empty(); }
  /// Removes the clients for which `is_there(client)` is false.
  template <typename IsThere>
  void sweep(const IsThere& is_there) {
    std::erase_if(levels_, [&](const auto& entry) { return !is_there(entry.first); });
  }

 private:
  std::unordered_map<std::uint64_t, Consistency> levels_;
};

class Coordinator final : public call::Target,
                          public convergence::OrderedTarget,
                          private ReleasedTarget {
 public:
  /// `calls` and `nodes` must outlive the coordinator.
  Coordinator(call::CallPool& calls, RingView view, RingNodes& nodes, const Levels& levels);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  /// is_idle() must be true when the coordinator is destroyed.
  ~Coordinator() override;

  void send(call::Call& call, const redis::Request& request) override { send(call, request, {}); }
  void send(call::Call& call, const memcache::Request& request) override {
    send(call, request, {});
  }
  /// Decides the route of a request, and sends the request at once, without waiting for the
  /// client's earlier requests. The consistency levels that are set in `wanted` override the
  /// defaults.
  void send(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);

  // These functions implement convergence::OrderedTarget.
  RoutingDecision classify(const redis::Request& request, const LevelOverride& wanted) override;
  RoutingDecision classify(const memcache::Request& request, const LevelOverride& wanted) override;
  void send_in_turn(call::Call& call, const redis::Request& request,
                    const RoutingDecision& decision) override;
  void send_in_turn(call::Call& call, const memcache::Request& request,
                    const RoutingDecision& decision) override;
  bool has_one_range() const override { return ring().group_count() == 1; }

  /// The owner group (set of replicas) and bucket type of a key, and the consistency levels that
  /// apply when a given client uses that key.
  struct Destination {
    std::uint32_t group = 0;
    const BucketType* bucket = nullptr;
    Levels levels{};
  };
  Destination destination_of(std::string_view key, std::uint64_t client,
                             const LevelOverride& wanted) const;
  const Ring& ring() const noexcept { return quorum_.ring(); }

  /// Sets the bucket types, which give key prefixes their own consistency levels and replica
  /// counts. Call this function before the first request.
  void set_bucket_types(BucketTypes types) noexcept { buckets_ = std::move(types); }
  /// Sets a second ring with another key distribution (`distribution_shadow`). The coordinator only
  /// counts the keys that would have other owners there. `ring` may be null.
  void set_shadow(std::shared_ptr<const Ring> ring) noexcept { shadow_ = std::move(ring); }
  /// set_cursor_form() chooses the format of SCAN cursors. share_pending_reads() shares the record
  /// of unfinished reads with `previous`, which served the same clients. Call both before the first
  /// request.
  void set_cursor_form(ScanCursors::Form form) noexcept { quorum_.set_cursor_form(form); }
  void share_pending_reads(const Coordinator& previous) {
    quorum_.share_pending_reads(previous.quorum_);
  }

  /// Sets the per-client levels, which must outlive the coordinator. `levels` may be null.
  void set_client_levels(const ClientLevels* levels) noexcept { client_levels_ = levels; }
  /// Turns convergence on: requests for versioned keys then go through `path` to the replication
  /// engine. `path` must outlive the coordinator.
  void set_engine_path(convergence::EnginePath* path) noexcept { engine_ = path; }
  /// Sets the default consistency levels for future requests.
  void set_levels(const Levels& levels) noexcept { levels_ = levels; }
  const RingCounts& counts() const noexcept { return counts_; }
  /// Returns whether no request is in flight, so that the coordinator may be destroyed.
  bool is_idle() const noexcept { return open_gets_ == 0 && quorum_.is_idle(); }

 private:
  class MemcachePart;

  KeyOwners key_owners_of(std::string_view key) const {
    return {.group = ring().group_of(key), .bucket = buckets_.find(key)};
  }
  /// Counts `key` if the shadow ring (see set_shadow()) would give it other owners. If there is a
  /// shadow ring, call this function exactly once for each key that is sent.
  void compare_with_shadow(std::string_view key, const KeyOwners& key_owners);
  Levels levels_at(const KeyOwners& key_owners) const;
  Levels levels_of(std::uint64_t client, const KeyOwners& key_owners) const;
  Quorum::Options options_at(const redis::Request& request, const KeyOwners& key_owners,
                             const LevelOverride& wanted) const;
  /// Returns the routing decision for a request whose keys all belong to `key_owners`.
  template <typename AnyRequest>
  RoutingDecision place(const AnyRequest& request, const KeyOwners& key_owners,
                        const Quorum::Options& options) const;
  /// Returns the Path that all keys of a multi-key or keyless request share, or Path::Mixed if
  /// their paths differ. Both overloads require `convergence: on`.
  Path common_path(const redis::Request& request, const LevelOverride& wanted);
  Path common_path(const memcache::Request& request, const LevelOverride& wanted) const;

  void send_released(call::Call& call, const redis::Request& request,
                     const LevelOverride& wanted) override;
  void dispatch(call::Call& call, const redis::Request& request, const RoutingDecision& decision);
  bool skips_own_store(const redis::Request& request) const;
  void send_to_all(call::Call& call, const redis::Request& request);
  void send_by_keys(call::Call& call, const redis::Request& request,
                    const RoutingDecision& decision);
  void note_split_risk(const redis::Request& request);
  void send_together(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send_apart(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  /// Sends a request whose owner group is known, either to the replication engine or to Dynomite's
  /// quorum logic.
  template <typename AnyRequest>
  void send_placed(call::Call& call, const AnyRequest& request, const RoutingDecision& decision);

  call::CallPool& calls_;
  RingNodes& nodes_;
  Levels levels_;
  const ClientLevels* client_levels_ = nullptr;
  RingCounts counts_;
  QuorumPath quorum_;
  /// The route to the replication engine. Null with `convergence: off`.
  convergence::EnginePath* engine_ = nullptr;
  BucketTypes buckets_;
  std::shared_ptr<const Ring> shadow_;
  /// The number of memcached multi-key gets in progress, which may still send keys through this
  /// coordinator.
  std::size_t open_gets_ = 0;
  // The following buffers are reused for each request that is being sent, to avoid allocations.
  redis::KeyPlaces keys_;
  std::vector<KeyOwners> key_owners_;  // The owners of each element of keys_, at the same index.
  /// If the request is split, the owners of each part: the distinct values of key_owners_.
  std::vector<KeyOwners> part_owners_;
  /// For each element of keys_, the index of its part in part_owners_.
  std::vector<std::uint32_t> part_of_key_;
};

}  // namespace kvferry::ring
