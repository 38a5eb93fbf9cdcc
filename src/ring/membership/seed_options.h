// SeedOptions: where a seed provider is and how it is asked: `dyn_seed_options` of a node's file,
// with all defaults filled in. docs/seeds.md explains the keys.
//
// Threads:   plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"

namespace kvferry::ring {

/// Tokens of a node that uses etcd. They are claimed in one transaction, with up to two comparisons
/// each, and etcd takes 128.
inline constexpr std::size_t kEtcdTokensMax = 64;

/// A server that speaks HTTP.
struct SeedEndpoint {
  std::string host{};
  std::uint16_t port = 0;
  bool has_tls = false;

  friend bool operator==(const SeedEndpoint&, const SeedEndpoint&) = default;
};

struct SeedOptions {
  base::Millis interval{30'000};  // Between two polls.
  base::Millis timeout{5000};     // Of one request.
  std::string name_servers{};     // Empty: those of the system.

  std::string file{};
  std::string dns_name{};

  // Florida and etcd.
  std::vector<SeedEndpoint> endpoints{};
  std::string tls_ca{};
  std::string tls_cert{};
  std::string tls_key{};

  // Florida.
  std::string path{};
  std::string request{};  // Not empty: sent as it is, instead of a GET of `path`.

  // etcd.
  std::string prefix{};  // Ends with "/".
  base::Seconds lease_ttl{30};
  std::string user{};
  std::string password_file{};

  friend bool operator==(const SeedOptions&, const SeedOptions&) = default;
};

}  // namespace kvferry::ring
