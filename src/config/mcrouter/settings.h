// Settings holds the flags of mcrouter that become part of the configuration, with its defaults.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::mcrouter {

inline constexpr std::string_view kDefaultRoutePrefix = "/././";

struct TlsFiles {
  std::string cert{};
  std::string key{};
  std::string ca{};
  bool verifies_peers = false;
};

struct Settings {
  std::vector<std::string> listen{};  // Addresses in the syntax of YAML files.
  std::vector<std::string> tls_listen{};
  TlsFiles listener_tls{};
  TlsFiles backend_tls{};
  std::uint32_t backlog = 4096;
  std::uint32_t clients_max = 0;
  std::uint32_t workers = 1;  // 0: one for each CPU.
  std::string io{};
  std::string admin{};
  std::string log_file{};
  bool is_reload_off = false;

  /// If empty, kDefaultRoutePrefix applies where the file has it, and else the file's first one.
  std::string route_prefix{};
  bool sends_unknown_to_default = false;
  std::uint32_t chunk_bytes = 0;  // 0: values are not split.
  std::string delete_log{};       // Empty: there is none.

  std::uint32_t timeout_ms = 1000;
  // Unless it is 0, one of these applies to a pool that names its region and cluster.
  std::uint32_t within_cluster_timeout_ms = 0;
  std::uint32_t cross_cluster_timeout_ms = 0;
  std::uint32_t cross_region_timeout_ms = 0;
  std::uint32_t probe_delay_ms = 10'000;
  std::uint32_t failure_limit = 3;
  bool keeps_failed_servers = false;
};

/// Returns `text` as /region/cluster/, whose outer slashes it may lack, or nothing if it has
/// another form.
std::optional<std::string> parse_routing_prefix(std::string_view text);

}  // namespace kvferry::mcrouter
