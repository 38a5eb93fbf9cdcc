// PlacementOptions: the settings that decide which server owns a key.
#pragma once

#include <cstdint>
#include <string>

namespace kvferry::placement {

/// Key hashes: twemproxy's twelve, then ours.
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
  RingMemcached
};

/// Which text makes the points of a server without a name on the ketama ring.
enum class KetamaNaming : std::uint8_t {
  Twemproxy,     // host:port, host alone when the port is 11211.
  Libmemcached,  // host:port-<k>, host-<k> for port 11211; points per hash as libmemcached's
                 // (un)weighted ketama makes them.
};

/// Which bytes of a key are hashed; hash_tag is the filter's text. HashTag is twemproxy's rule; the
/// others are those of memcached's built-in proxy (placement/key_hash.h).
enum class KeyFilter : std::uint8_t { HashTag, MemcachedTags, MemcachedStop };

/// Which text makes the points of a server on the ring of memcached's built-in proxy.
enum class RingNaming : std::uint8_t { Default, Ketama, Twemproxy, Evcache };

struct PlacementOptions {
  HashKind hash = HashKind::Fnv1a_64;
  DistributionKind distribution = DistributionKind::Ketama;
  KetamaNaming naming = KetamaNaming::Twemproxy;
  std::string hash_tag;  // Empty, or exactly two bytes; two to five for MemcachedStop.
  bool weights_given =
      true;  // False: no entry of the file has a weight (libmemcached's weight-less points).
  KeyFilter filter = KeyFilter::HashTag;
  std::uint64_t hash_seed = 0;                   // Of HashKind::Xxh3 only.
  RingNaming ring_naming = RingNaming::Default;  // Of RingMemcached only, as is the next.
  std::uint32_t ring_points = 160;               // Points per server.

  friend bool operator==(const PlacementOptions&, const PlacementOptions&) = default;
};

}  // namespace kvferry::placement
