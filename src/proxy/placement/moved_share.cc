#include "proxy/placement/moved_share.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "proxy/placement/key_hash.h"

namespace kvferry::placement {
namespace {

// A rendezvous lookup visits every server, so a large pool gets a smaller sample.
constexpr std::size_t kServerVisitsMax = std::size_t{1} << 24;
constexpr std::size_t kSampleKeysMin = std::size_t{1} << 13;
constexpr std::size_t kSampleKeysMax = std::size_t{1} << 17;

/// Gives the servers of two placements common numbers. Those below `after_count` are in `after`.
struct ServerNumbers {
  std::vector<std::uint32_t> before{};
  std::vector<std::uint32_t> after{};
  std::size_t after_count = 0;
};

ServerNumbers number_servers(const KeyOwners& before, const KeyOwners& after) {
  std::map<std::string_view, std::uint32_t> known;
  const auto number_of = [&known](std::string_view server) {
    return known.emplace(server, static_cast<std::uint32_t>(known.size())).first->second;
  };
  ServerNumbers numbers;
  for (const std::string& server : after.servers) {
    numbers.after.push_back(number_of(server));
  }
  numbers.after_count = known.size();
  for (const std::string& server : before.servers) {
    numbers.before.push_back(number_of(server));
  }
  return numbers;
}

MovedShare compare_sample(const KeyOwners& before, const KeyOwners& after,
                          const std::string& pattern) {
  const ServerNumbers numbers = number_servers(before, after);
  const std::size_t servers =
      std::max({before.servers.size(), after.servers.size(), std::size_t{1}});
  const std::size_t keys = std::clamp(kServerVisitsMax / servers, kSampleKeysMin, kSampleKeysMax);
  std::uint64_t random_state = 0;
  std::size_t moved = 0;
  std::size_t from_staying = 0;
  for (std::uint32_t number = 0; number < keys; ++number) {
    const std::string key = sample_key(pattern, number);
    const std::uint32_t from = before.placement->select(key, random_state);
    const std::uint32_t to = after.placement->select(key, random_state);
    if (from != kNoServer && (to == kNoServer || numbers.before[from] != numbers.after[to])) {
      ++moved;
      from_staying += numbers.before[from] < numbers.after_count ? 1U : 0U;
    }
  }
  return {.moved = static_cast<double>(moved) / static_cast<double>(keys),
          .from_staying = static_cast<double>(from_staying) / static_cast<double>(keys)};
}

}  // namespace

std::string identity_of(const ServerOptions& server) {
  return server.is_unix ? server.host : server.host + ':' + std::to_string(server.port);
}

base::Result<KeyOwners> key_owners(const PlacementOptions& options,
                                   const std::vector<ServerOptions>& servers) {
  auto made = Placement::make(options, servers, std::vector<bool>(servers.size(), true));
  if (!made) {
    return std::move(made).error();
  }
  KeyOwners owners{.placement = *made, .hash_tag = options.hash_tag};
  for (const ServerOptions& server : servers) {
    owners.servers.push_back(identity_of(server));
  }
  return owners;
}

MovedShare moved_share(const KeyOwners& before, const KeyOwners& after) {
  KVF_CHECK(before.placement != nullptr && after.placement != nullptr);
  if (!before.placement->is_stable() && !after.placement->is_stable()) {
    return {};
  }
  MovedShare plain = compare_sample(before, after, "*");
  if (plain.from_staying > 0) {
    return plain;
  }
  for (const KeyOwners* const side : {&before, &after}) {
    for (const std::string& pattern : partly_hashed_patterns(side->hash_tag)) {
      const std::string key = sample_key(pattern, 0);
      if (before.placement->hashed_part(key) == after.placement->hashed_part(key)) {
        continue;
      }
      if (MovedShare share = compare_sample(before, after, pattern); share.from_staying > 0) {
        share.pattern = pattern;
        return share;
      }
    }
  }
  return plain;
}

std::string percent_text(double share) {
  const long tenths = std::lround(share * 1000);
  if (tenths == 0 && share > 0) {
    return "less than 0.1 %";
  }
  const std::string fraction = tenths % 10 == 0 ? "" : '.' + std::to_string(tenths % 10);
  return std::to_string(tenths / 10) + fraction + " %";
}

std::vector<std::string> partly_hashed_patterns(const std::string& hash_tag) {
  const std::string tag = hash_tag.empty() ? "{}" : hash_tag;
  // These are a hash tag, an empty tag or a stop, and mcrouter's hash stop and routing prefix.
  return {std::string{'*', tag.front(), '*', tag.back(), '*'}, '*' + tag + '*', "*|#|*", "/*/*/*"};
}

std::string sample_key(const std::string& pattern, std::uint32_t number) {
  // Only digits spread under every hash, because atol reads nothing else. They are scrambled,
  // because FNV maps consecutive numbers to a few arcs of a ring.
  constexpr std::uint64_t kNumberEnd = 1'000'000'000'000'000;
  std::string key;
  for (std::size_t at = 0; at < pattern.size(); ++at) {
    if (pattern[at] == '*') {
      key += std::to_string(hash_xxh3("sample", (std::uint64_t{at} << 32) | number) % kNumberEnd);
    } else {
      key += pattern[at];
    }
  }
  return key;
}

}  // namespace kvferry::placement
