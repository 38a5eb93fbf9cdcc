// Parses and formats the listener and server addresses of configuration files.
//
// Errors:  an AddressError has a message and a code of docs/reference/configuration.md.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "config/model.h"
#include "proxy/backend/options.h"

namespace kvferry::config {

/// The server `dispatcher+NAME` is a backend that an embedding program implements. It is read as a
/// Unix socket with that text as its path, which `embed` replaces before the configuration is used.
inline constexpr std::string_view kDispatcherPrefix = "dispatcher+";

/// The kernel's limit on the path of a Unix socket.
inline constexpr std::size_t kUnixPathBytesMax = 107;
/// The limit of DNS on a host name.
inline constexpr std::size_t kHostBytesMax = 253;

struct AddressError {
  std::string code;        // Empty: no error.
  std::string message;     // Without the name of the key.
  bool names_key = false;  // The caller must put "'<key>' " before the message.

  bool is_set() const noexcept { return !code.empty(); }
};

/// The relaxations that a dialect allows.
struct AddressRules {
  bool port_zero_allowed = false;      // Any free port.
  bool weight_may_be_missing = false;  // Then it is 1.
};

/// A prefix such as "redis://", with which other programs write an address.
struct AddressScheme {
  std::string_view prefix{};
  std::string_view protocol{};  // "redis", "memcache" or "http"; empty if it implies none.
  std::string_view default_port{};
  bool has_tls = false;
};

/// Returns the scheme with which `text` begins, which is empty if there is none. The parsers below
/// accept schemes, and the caller checks that the protocol and TLS fit.
AddressScheme scheme_of(std::string_view text);

/// Returns the message for a server whose prefix is neither "dns+" nor "dnssrv+" although it has a
/// plus sign, or an empty text.
std::string find_misspelt_discovery(std::string_view text);

/// Parses "host:port", "[v6]:port", "v6:port", "/path" or "/path 0660".
/// It overwrites `out`. After an error, this function and the next may leave `out` partly filled.
AddressError parse_endpoint(std::string_view text, AddressRules rules, Endpoint& out);

/// Parses "host:port:weight [name]", "/path:weight [name]", "dns+host:port[:weight]" or
/// "dnssrv+name". It leaves the labels empty, and sets `has_weight` if the text has a weight.
AddressError parse_server(std::string_view text, AddressRules rules, placement::ServerOptions& out,
                          bool& has_weight);
/// Returns the text that parse_server() reads as `server`.
std::string server_text(const placement::ServerOptions& server, bool with_weight);

}  // namespace kvferry::config
