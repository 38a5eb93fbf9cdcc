#include "config/syntax/address_text.h"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <utility>

#include "config/syntax/scalar.h"
#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::config {
namespace {

constexpr std::int64_t kPortMax = 65535;
constexpr std::int64_t kWeightMax = 2147483647;
constexpr std::uint32_t kModeMax = 0777;
constexpr std::string_view kAddressesPrefix = "dns+";
constexpr std::string_view kServicesPrefix = "dnssrv+";

constexpr AddressScheme kSchemes[] = {{"redis://", "redis", "6379"},
                                      {"rediss://", "redis", "6379", true},
                                      {"valkey://", "redis", "6379"},
                                      {"valkeys://", "redis", "6379", true},
                                      {"memcache://", "memcache", "11211"},
                                      {"memcached://", "memcache", "11211"},
                                      {"http://", "http", "80"},
                                      {"tcp://"},
                                      {"unix://"}};

/// Sets `plain` to `text` without its scheme. Any words after the address are kept.
AddressError remove_scheme(std::string_view text, std::string& plain) {
  const AddressScheme scheme = scheme_of(text);
  text.remove_prefix(text.starts_with("unix:/") && scheme.prefix.empty() ? text.find('/')
                                                                         : scheme.prefix.size());
  plain = text;
  if (scheme.prefix.empty() || text.starts_with('/')) {
    return {};
  }
  std::string_view address = text.substr(0, text.find(' '));
  const std::string_view words = text.substr(address.size());
  if (address.find_first_of("@?") != std::string_view::npos) {
    return {"E-addr",
            "an address cannot hold a login or options; a pool takes the login in 'redis_user' and "
            "'redis_auth'"};
  }
  const std::string_view host = base::take_until(address, "/");
  if (!address.empty() && address != "0") {
    return {
        "E-addr",
        fmt::format("an address cannot end with '/{}'{}", address,
                    scheme.protocol == "redis" ? "; a pool takes the database in 'redis_db'" : "")};
  }
  const bool has_port = host.find(':') != std::string_view::npos && !host.ends_with(']');
  plain = has_port || scheme.default_port.empty()
              ? fmt::format("{}{}", host, words)
              : fmt::format("{}:{}{}", host, scheme.default_port, words);
  return {};
}

AddressError endpoint_shape_error(std::string_view text) {
  return {"E-addr", fmt::format("must be host:port, [v6]:port or /path, found '{}'", text), true};
}

AddressError server_shape_error(std::string_view text, AddressRules rules, std::string_view part) {
  const std::string_view shape = rules.weight_may_be_missing
                                     ? "host:port[:weight] [name] or /path[:weight] [name]"
                                     : "host:port:weight [name] or /path:weight [name]";
  return {"E-server", fmt::format("server must be {}, found '{}'; {}", shape, text, part)};
}

AddressError parse_port(std::string_view text, bool zero_allowed, std::uint16_t& out) {
  const WholeNumber number = parse_whole(text);
  const std::int64_t least = zero_allowed ? 0 : 1;
  if (number.state != WholeNumber::State::Good || number.value < least || number.value > kPortMax) {
    return {"E-addr", fmt::format("port must be from 1 to {}, found {}", kPortMax, text)};
  }
  out = static_cast<std::uint16_t>(number.value);
  return {};
}

/// Sets `out` to the host, without the brackets of "[v6]". Returns false for an invalid host.
bool take_host(std::string_view text, std::string& out) {
  if (text.starts_with('[')) {
    if (!text.ends_with(']') || text.find(':') == std::string_view::npos) {
      return false;
    }
    text = text.substr(1, text.size() - 2);
  }
  const bool is_bad = text.empty() || text.size() > kHostBytesMax ||
                      std::any_of(text.begin(), text.end(), [](char byte) {
                        return static_cast<unsigned char>(byte) <= 0x20 || byte == 0x7f ||
                               byte == '/' || byte == '[' || byte == ']';
                      });
  out = std::string(text);
  return !is_bad;
}

AddressError parse_mode(std::string_view text, std::optional<std::uint32_t>& out) {
  std::uint32_t mode = 0;
  if (!base::read_number<8>(text, mode) || mode > kModeMax) {
    return {"E-addr", fmt::format("mode must be an octal number from 0 to 0777, found {}", text)};
  }
  out = mode;
  return {};
}

AddressError check_path(std::string_view path) {
  if (path.size() < 2 || path.size() > kUnixPathBytesMax) {
    return {"E-addr", fmt::format("path of a Unix socket must have 2 to {} bytes, found {}",
                                  kUnixPathBytesMax, path.size())};
  }
  return {};
}

AddressError parse_unix_endpoint(std::string_view text, Endpoint& out) {
  const std::size_t blank = text.find(' ');
  const std::string_view path = text.substr(0, blank);
  if (AddressError error = check_path(path); error.is_set()) {
    return error;
  }
  out.path = std::string(path);
  if (blank == std::string_view::npos) {
    return {};
  }
  return parse_mode(text.substr(blank + 1), out.mode);
}

AddressError parse_weight(std::string_view text, std::uint32_t& out) {
  const WholeNumber number = parse_whole(text);
  if (number.state != WholeNumber::State::Good || number.value < 1 || number.value > kWeightMax) {
    return {"E-weight", fmt::format("weight must be from 1 to {}, found {}", kWeightMax,
                                    text.empty() ? std::string_view("nothing") : text)};
  }
  out = static_cast<std::uint32_t>(number.value);
  return {};
}

/// The parts of a server's address, of which the weight is optional.
struct ServerParts {
  std::string_view host;
  std::string_view port;
  std::string_view weight;
  bool has_weight = false;
};

/// Splits "host:port:weight" at its last colons, because an IPv6 address has colons of its own.
ServerParts cut_tcp_server(std::string_view address) {
  ServerParts parts;
  const std::size_t last = address.rfind(':');
  if (last == std::string_view::npos) {
    parts.host = address;
    return parts;
  }
  const std::size_t bracket = address.rfind(']');
  const std::size_t host_from = bracket == std::string_view::npos ? 0 : bracket;
  const std::string_view behind = address.substr(host_from);
  const auto colons = std::count(behind.begin(), behind.end(), ':');
  if (colons < 2) {
    parts.host = address.substr(0, last);
    parts.port = address.substr(last + 1);
    return parts;
  }
  const std::size_t middle = address.rfind(':', last - 1);
  parts.host = address.substr(0, middle);
  parts.port = address.substr(middle + 1, last - middle - 1);
  parts.weight = address.substr(last + 1);
  parts.has_weight = true;
  return parts;
}

AddressError parse_tcp_server(std::string_view text, std::string_view address, AddressRules rules,
                              placement::ServerOptions& out, bool& has_weight) {
  const ServerParts parts = cut_tcp_server(address);
  has_weight = parts.has_weight;
  if (parts.port.empty() && !has_weight) {
    return server_shape_error(
        text, rules,
        rules.weight_may_be_missing ? "the port is missing" : "port and weight are missing");
  }
  if (!has_weight && !rules.weight_may_be_missing) {
    return server_shape_error(text, rules, "the weight is missing");
  }
  if (!take_host(parts.host, out.host)) {
    return server_shape_error(text, rules,
                              parts.host.empty() ? "the host is missing" : "the host is not valid");
  }
  if (AddressError error = parse_port(parts.port, false, out.port); error.is_set()) {
    return error;
  }
  return has_weight ? parse_weight(parts.weight, out.weight) : AddressError{};
}

AddressError parse_unix_server(std::string_view text, std::string_view address, AddressRules rules,
                               placement::ServerOptions& out, bool& has_weight) {
  const std::size_t colon = address.find(':');
  has_weight = colon != std::string_view::npos;
  if (!has_weight && !rules.weight_may_be_missing) {
    return server_shape_error(text, rules, "the weight is missing");
  }
  const std::string_view path = address.substr(0, colon);
  if (AddressError error = check_path(path); error.is_set()) {
    return error;
  }
  out.host = std::string(path);
  out.is_unix = true;
  return has_weight ? parse_weight(address.substr(colon + 1), out.weight) : AddressError{};
}

AddressError parse_discovery(std::string_view text, placement::ServerOptions& out,
                             bool& has_weight) {
  const bool is_service = text.starts_with(kServicesPrefix);
  const std::string_view rest = text.substr(text.find('+') + 1);
  out.discovery = is_service ? placement::Discovery::Services : placement::Discovery::Addresses;
  const ServerParts parts = cut_tcp_server(rest);
  has_weight = parts.has_weight;
  if (rest.find(' ') != std::string_view::npos || !take_host(parts.host, out.host) ||
      is_service != (rest.find(':') == std::string_view::npos)) {
    return {
        "E-server",
        fmt::format("servers from DNS must be dns+NAME:PORT[:WEIGHT] or dnssrv+NAME, found '{}'",
                    text)};
  }
  if (is_service) {
    return {};
  }
  if (AddressError error = parse_port(parts.port, false, out.port); error.is_set()) {
    return error;
  }
  return has_weight ? parse_weight(parts.weight, out.weight) : AddressError{};
}

AddressError parse_plain_server(std::string_view text, AddressRules rules,
                                placement::ServerOptions& out, bool& has_weight) {
  const std::size_t blank = text.find(' ');
  const std::string_view address = text.substr(0, blank);
  if (blank != std::string_view::npos) {
    const std::string_view name = text.substr(blank + 1);
    const bool is_bad = name.empty() || std::any_of(name.begin(), name.end(), [](char byte) {
                          return static_cast<unsigned char>(byte) <= 0x20 || byte == 0x7f;
                        });
    if (is_bad) {
      return server_shape_error(text, rules,
                                name.find(':') == std::string_view::npos
                                    ? "the name must be one word after one space"
                                    : "a dash or a comma may be missing between two servers");
    }
    out.name = std::string(name);
  }
  if (address.starts_with('/') || address.starts_with(kDispatcherPrefix)) {
    return parse_unix_server(text, address, rules, out, has_weight);
  }
  return parse_tcp_server(text, address, rules, out, has_weight);
}

}  // namespace

AddressScheme scheme_of(std::string_view text) {
  for (const AddressScheme& scheme : kSchemes) {
    if (base::equals_any_case(text.substr(0, scheme.prefix.size()), scheme.prefix)) {
      return scheme;
    }
  }
  return {};
}

std::string find_misspelt_discovery(std::string_view text) {
  const std::size_t end = text.find_first_of("+/ ");
  if (end == std::string_view::npos || text[end] != '+') {
    return {};
  }
  const std::string_view prefix = text.substr(0, end + 1);
  if (prefix == kAddressesPrefix || prefix == kServicesPrefix || prefix == kDispatcherPrefix) {
    return {};
  }
  return fmt::format("there is no prefix '{}'; servers from DNS are dns+NAME:PORT or dnssrv+NAME",
                     prefix);
}

AddressError parse_endpoint(std::string_view text, AddressRules rules, Endpoint& out) {
  out = Endpoint{};
  std::string plain;
  if (AddressError error = remove_scheme(text, plain); error.is_set()) {
    return error;
  }
  if (plain.starts_with('/')) {
    return parse_unix_endpoint(plain, out);
  }
  const std::string_view address = plain;
  const std::size_t colon = address.rfind(':');
  // A TLS scheme is refused, because TLS needs a certificate, which an address cannot name.
  if (colon == std::string_view::npos || scheme_of(text).has_tls ||
      !take_host(address.substr(0, colon), out.host)) {
    return endpoint_shape_error(text);
  }
  return parse_port(address.substr(colon + 1), rules.port_zero_allowed, out.port);
}

AddressError parse_server(std::string_view text, AddressRules rules, placement::ServerOptions& out,
                          bool& has_weight) {
  if (text.starts_with(kAddressesPrefix) || text.starts_with(kServicesPrefix)) {
    return parse_discovery(text, out, has_weight);
  }
  std::string plain;
  if (AddressError error = remove_scheme(text, plain); error.is_set()) {
    return error;
  }
  // A URL has no place for a weight, so it counts as 1 even where one is required.
  const bool implies_weight = plain != text && !rules.weight_may_be_missing;
  rules.weight_may_be_missing = rules.weight_may_be_missing || implies_weight;
  AddressError error = parse_plain_server(plain, rules, out, has_weight);
  has_weight = has_weight || implies_weight;
  if (std::string cause = find_misspelt_discovery(text); error.is_set() && !cause.empty()) {
    return {"E-server", std::move(cause)};
  }
  return error;
}

std::string server_text(const placement::ServerOptions& server, bool with_weight) {
  if (server.discovery == placement::Discovery::Services) {
    return std::string(kServicesPrefix) + server.host;
  }
  std::string out(server.discovery == placement::Discovery::Addresses ? kAddressesPrefix : "");
  if (server.is_unix) {
    out += server.host;
  } else if (server.host.find(':') != std::string::npos) {
    out += fmt::format("[{}]:{}", server.host, server.port);
  } else {
    out += fmt::format("{}:{}", server.host, server.port);
  }
  if (with_weight) {
    out += fmt::format(":{}", server.weight);
  }
  return server.name.empty() ? out : out + " " + server.name;
}

}  // namespace kvferry::config
