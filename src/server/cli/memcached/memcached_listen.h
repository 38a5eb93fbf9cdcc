// Decides where `kvferry memcached` listens, from the options -l, -p, -s, -a, -b, -B and -Z.
//
// The argument of -l is a list of addresses, separated by commas or semicolons. Each has the form
//
//   [notls:|btls:|mtls:][proto[NAME]:][tag[NAME]:|tag_NAME_:]HOST[:PORT]
//
// Threads: pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "server/cli/memcached/memcached_options.h"

namespace kvferry::cli {

/// Longest name of a listener.
inline constexpr std::size_t kTagBytesMax = 8;

/// One address of -l, before the other options are applied to it.
struct ListenAddress {
  enum class Tls : std::uint8_t {
    Default,  // As -Z and -o ssl_verify_mode specify.
    Off,      // notls
    Basic,    // btls: clients need no certificate.
    Mutual,   // mtls: clients need a certificate.
  };

  config::Endpoint endpoint{};  // An empty host is every interface.
  std::string tag{};
  bool has_port = false;
  Tls tls = Tls::Default;
  bool has_bare_protocol = false;  // A prefix such as ascii:, which has no effect.
  bool is_proxy = false;           // proto[proxy]
  std::optional<config::ClientProtocol> protocol{};  // Any other proto[NAME].
};

/// The options that place listeners.
struct ListenOptions {
  std::vector<ListenAddress> addresses{};  // -l
  std::optional<std::uint16_t> port{};     // -p, or else -U. 0 is any free port.
  bool has_tcp = true;                     // -p 0 clears this.
  std::uint32_t backlog = 1024;            // -b
  std::string unix_path{};                 // -s
  std::uint32_t unix_mode = 0700;          // -a
  bool is_unix_mode_given = false;         // -a
  bool is_protocol_given = false;          // -B
};

/// Appends the addresses of `text`, an argument of -l.
/// Errors: InvalidInput.
base::Result<void> parse_memcached_listen(std::string_view text, std::vector<ListenAddress>& out);

/// Sets `options.listeners`, which may end up empty, and adds to `options.warnings`.
///
/// Errors: InvalidInput if an address needs an option that was not given.
base::Result<void> place_listeners(const ListenOptions& listen, MemcachedOptions& options);

}  // namespace kvferry::cli
