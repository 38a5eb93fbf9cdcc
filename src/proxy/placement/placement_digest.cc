#include "proxy/placement/placement_digest.h"

#include <cmath>
#include <cstdint>
#include <map>
#include <vector>

#include "proxy/placement/key_hash.h"

namespace kvferry::placement {
namespace {

// A change that keeps all shares, such as an exchange of two addresses, affects two servers. With
// equal weights, the sample then misses it less than once in a million times.
constexpr std::size_t kDigestKeysPerServer = 8;
constexpr std::size_t kDigestKeysMin = 1024;
constexpr std::size_t kDigestKeysPerPattern = 64;

void append_owner(const KeyOwners& owners, std::uint32_t index, std::string& text) {
  text.append(index == kNoServer ? "" : owners.servers[index]).push_back('\n');
}

void append_sample(const KeyOwners& owners, const std::string& pattern, std::size_t keys,
                   std::string& text) {
  std::uint64_t random_state = 0;
  for (std::uint32_t number = 0; number < keys; ++number) {
    append_owner(owners, owners.placement->select(sample_key(pattern, number), random_state), text);
  }
}

}  // namespace

std::string digest_of(std::string_view text) {
  const std::uint64_t hash = hash_xxh3(text, 0);
  std::string digest;
  for (unsigned shift = 64; shift != 0;) {
    shift -= 4;
    digest += "0123456789abcdef"[(hash >> shift) & 0xfU];
  }
  return digest;
}

std::string placement_digest(const KeyOwners& owners) {
  const std::vector<Placement::Share> shares = owners.placement->shares();
  std::map<std::string_view, double> share_by_server;
  for (std::size_t at = 0; at < shares.size(); ++at) {
    if (shares[at].actual > 0) {
      share_by_server[owners.servers[at]] += shares[at].actual;
    }
  }
  std::string text;
  for (const auto& [server, share] : share_by_server) {
    text.append(server).append(" " + std::to_string(std::llround(std::ldexp(share, 32))) + "\n");
  }
  if (share_by_server.size() > 1 && owners.placement->is_stable()) {
    text += owners.hash_tag + "\n";
    append_sample(owners, "*", kDigestKeysMin + kDigestKeysPerServer * share_by_server.size(),
                  text);
    for (const std::string& pattern : partly_hashed_patterns(owners.hash_tag)) {
      append_sample(owners, pattern, kDigestKeysPerPattern, text);
    }
  }
  return digest_of(text);
}

std::string cluster_digest(const KeyOwners& owners) {
  std::string text;
  for (std::uint32_t slot = 0; slot < kSlotCount; ++slot) {
    append_owner(owners, owners.placement->shard_of_slot(slot), text);
  }
  return digest_of(text);
}

}  // namespace kvferry::placement
