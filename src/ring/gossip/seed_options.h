// SeedOptions holds a node's `dyn_seed_options`, with all defaults filled in. They say where the
// seed provider is and how to query it. docs/reference/configuration.md explains the keys.
//
// Threads: These are plain values without locks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::ring {

/// The limit on a node's tokens when etcd is the seed provider. One transaction claims all the
/// tokens, with up to two comparisons for each, and etcd allows 128 comparisons.
inline constexpr std::size_t kEtcdTokensMax = 64;

/// The address of an HTTP server that provides seeds: a Florida service or an etcd member.
struct SeedEndpoint {
  std::string host{};
  std::uint16_t port = 0;
  bool has_tls = false;

  friend bool operator==(const SeedEndpoint&, const SeedEndpoint&) = default;
};

struct SeedOptions {
  base::Millis interval{30'000};  // The time between two fetches of the seed list.
  base::Millis timeout{5000};     // The timeout of one request.
  std::string name_servers{};     // If empty, the system's name servers are used.

  std::string file{};
  std::string dns_name{};

  // The next four options apply to etcd and to Florida, Dynomite's HTTP service for seed lists.
  std::vector<SeedEndpoint> endpoints{};
  std::string tls_ca{};
  std::string tls_cert{};
  std::string tls_key{};

  // The next two options apply only to Florida, Dynomite's HTTP service for seed lists.
  std::string path{};
  /// If set, this HTTP request is sent verbatim instead of a GET of `path`.
  std::string request{};

  // The remaining options apply only to etcd.
  std::string prefix{};  // The prefix of the ring's keys in etcd. It ends with "/".
  base::Seconds lease_ttl{30};
  std::string user{};
  std::string password_file{};

  friend bool operator==(const SeedOptions&, const SeedOptions&) = default;
};

}  // namespace kvferry::ring
