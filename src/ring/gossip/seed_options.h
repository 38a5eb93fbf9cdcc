// SeedOptions holds a node's `dyn_seed_options`, with all defaults filled in. They say where the
// seed provider is and how to query it. docs/configuration.md explains the keys.
//
// Threads:   plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::ring {

/// The limit on a node's tokens with etcd. One transaction claims them all, with up to two
/// comparisons each, and etcd allows 128 comparisons.
inline constexpr std::size_t kEtcdTokensMax = 64;

/// An HTTP server.
struct SeedEndpoint {
  std::string host{};
  std::uint16_t port = 0;
  bool has_tls = false;

  friend bool operator==(const SeedEndpoint&, const SeedEndpoint&) = default;
};

struct SeedOptions {
  base::Millis interval{30'000};  // The time between polls.
  base::Millis timeout{5000};     // The timeout of one request.
  std::string name_servers{};     // If empty, the system's name servers are used.

  std::string file{};
  std::string dns_name{};

  // Florida and etcd.
  std::vector<SeedEndpoint> endpoints{};
  std::string tls_ca{};
  std::string tls_cert{};
  std::string tls_key{};

  // Florida.
  std::string path{};
  std::string request{};  // If set, it is sent verbatim instead of a GET of `path`.

  // etcd.
  std::string prefix{};  // Ends with "/".
  base::Seconds lease_ttl{30};
  std::string user{};
  std::string password_file{};

  friend bool operator==(const SeedOptions&, const SeedOptions&) = default;
};

}  // namespace kvferry::ring
