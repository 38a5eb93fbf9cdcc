// PlacementOptions: the settings that decide which server owns a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace kvferry::placement {

/// The key hashes. The first twelve are twemproxy's.
enum class HashKind : std::uint8_t {
  OneAtATime,
  Md5,
  Crc16,
  Crc32,
  Crc32a,
  Fnv1_64,
  Fnv1a_64,
  Fnv1_32,
  Fnv1a_32,
  Hsieh,
  Murmur,
  Jenkins,
  Murmur3,
  Xxh3,
  Crc16Slot,
  Atol,
};

/// How a hash selects a server. RingMemcached is the ring of memcached's built-in proxy.
enum class DistributionKind : std::uint8_t {
  Ketama,
  Modula,
  Random,
  Jump,
  Rendezvous,
  RingMemcached,
  Ch3,
  McrouterCrc32,
};

/// Returns whether `kind` is one of mcrouter's, which have their own hash and key filter.
constexpr bool is_mcrouter_distribution(DistributionKind kind) noexcept {
  return kind == DistributionKind::Ch3 || kind == DistributionKind::McrouterCrc32;
}

/// Selects the text from which an unnamed server's ketama points are computed.
enum class KetamaNaming : std::uint8_t {
  Twemproxy,     // host:port, host alone when the port is 11211.
  Libmemcached,  // host:port-<k>, host-<k> for port 11211; points per hash as libmemcached's
                 // (un)weighted ketama makes them.
};

/// Selects the bytes of a key that are hashed, with `hash_tag` as the parameter. HashTag is
/// twemproxy's rule, and the others come from memcached's built-in proxy (see key_hash.h).
enum class KeyFilter : std::uint8_t { HashTag, MemcachedTags, MemcachedStop };

/// Selects the text from which a server's points on the RingMemcached ring are computed.
enum class RingNaming : std::uint8_t { Default, Ketama, Twemproxy, Evcache };

/// The hash function of a script's C module, as in `proxy_hash_func` of memcached's proxy.h.
using ModuleHash = std::uint64_t (*)(const void* key, std::size_t bytes, std::uint64_t seed);

/// The distribution of such a module, which has the layout of `proxy_hash_caller`. Any thread may
/// call `select`, which returns a position in the list of servers.
struct ModuleDistribution {
  std::uint32_t (*select)(std::uint64_t hash, void* context);
  void* context;
};

struct PlacementOptions {
  HashKind hash = HashKind::Fnv1a_64;
  DistributionKind distribution = DistributionKind::Ketama;
  KetamaNaming naming = KetamaNaming::Twemproxy;
  std::string hash_tag;       // Empty, or exactly two bytes; two to five for MemcachedStop.
  bool weights_given = true;  // If false, libmemcached naming uses unweighted ketama.
  KeyFilter filter = KeyFilter::HashTag;
  std::uint64_t hash_seed = 0;                   // Only for HashKind::Xxh3 and `module_hash`.
  RingNaming ring_naming = RingNaming::Default;  // Only for RingMemcached.
  std::uint32_t ring_points = 160;               // Per server, only for RingMemcached.
  std::string salt{};                            // mcrouter's distributions append it to the key.
  bool hashes_routing_prefix = false;            // They hash a leading /a/b/ too.
  std::vector<double> ch3_weights{};             // Empty, or a number from 0 to 1 for each server.
  ModuleHash module_hash = nullptr;              // If set, it replaces HashKind::Xxh3.
  /// If set, it replaces DistributionKind::Jump. Its context lives as long as this pointer.
  std::shared_ptr<const ModuleDistribution> module_distribution{};

  friend bool operator==(const PlacementOptions&, const PlacementOptions&) = default;
};

}  // namespace kvferry::placement
