// KeyPlacer: finds the shard of a Redis request or transaction in the pool's current snapshot.
// A snapshot is an immutable version of the pool's servers and settings.
//
// Keys belong together if they have the same slot in a cluster, and otherwise as `same_slot` says.
//
// Errors:    a function that returns a string view returns the client's error text, or an empty
//            view on success.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/target.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

inline constexpr std::string_view kCrossSlotError =
    "CROSSSLOT Keys in request don't hash to the same slot";
inline constexpr std::string_view kCrossSlotWithoutTagsError =
    "CROSSSLOT Keys in request don't hash to the same slot; this pool ignores hash tags until it "
    "has hash_tag: \"{}\", which moves the existing keys with a tag";
inline constexpr std::string_view kKeylessError =
    "ERR kvferry: a script without keys is refused by the proxy, because it would see only one "
    "shard; declare its keys, or set keyless_scripts in the pool";

class KeyPlacer {
 public:
  /// In place of a shard: the keys do not belong together.
  static constexpr std::uint32_t kSeveral = placement::kNoServer - 1;

  /// `kept` must outlive the placer.
  explicit KeyPlacer(KeptBackends<RedisBackend>& kept) : kept_(kept) {}

  /// Whether a message goes to the shard of its channel.
  static bool is_placed_by_channel(const redis::Request& request) {
    return (request.command.flags & redis::kPubSub) != 0 && request.args.size() > 1;
  }
  bool is_cluster() const {
    return kept_.options().topology.kind == backend::TopologyKind::Cluster;
  }
  /// Whether any request can go to one shard whatever its keys are. That is never so in a cluster.
  bool has_one_shard() const { return kept_.snapshot().shard_count() == 1 && !is_cluster(); }
  std::uint32_t place(std::string_view key) {
    return kept_.snapshot().placement->select(key, kept_.random_state());
  }
  /// Returns the first healthy shard, which runs all scripts without keys.
  std::uint32_t first_up() const;
  /// Returns the healthy shards in round-robin order, for commands without a key.
  std::uint32_t next_up();

  /// Fills keys(). It fails if they are wrong, or are not all that the request touches.
  std::string_view find_all_keys(const redis::Request& request, redis::KeyOutcome& outcome);
  const redis::KeyPlaces& keys() const { return keys_; }
  /// Returns the shard of all keys(), which are not empty, or kSeveral or kNoServer.
  std::uint32_t place_together(const redis::Request& request);
  /// Returns the error for keys() that do not belong together. It names `hash_tag` if the pool
  /// lacks that setting and a key has a tag.
  std::string_view cross_slot_error(const redis::Request& request) const;
  /// See call::Target::join().
  /// It checks that the complete `request` can join the transaction at `place`, and updates
  /// `place`.
  std::string_view join(const redis::Request& request, call::BlockPlace& place);
  /// Sets `index` to the shard of the transaction `block`, or to kNoServer if there is none.
  std::string_view place_block(const redis::Block& block, std::uint32_t& index);
  /// Places a request that gets a connection of its own.
  std::string_view place_pin(const redis::Request& request, std::uint32_t& index);

 private:
  /// Returns a number that is equal for keys that belong together. `shard` is that of `key`.
  std::uint64_t group_of(std::string_view key, std::uint32_t shard) const;

  KeptBackends<RedisBackend>& kept_;
  redis::KeyPlaces keys_;
  std::uint32_t next_keyless_ = 0;
};

}  // namespace kvferry::pool
