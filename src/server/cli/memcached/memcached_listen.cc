#include "server/cli/memcached/memcached_listen.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/number_text.h"

namespace kvferry::cli {
namespace {

using config::ClientProtocol;

/// These prefixes are accepted without effect. Only proto[NAME]: selects a protocol.
constexpr std::array<std::string_view, 8> kBareProtocols = {
    "ascii:",  "binary:",  "negotiating:",  "proxy:",
    "asciix:", "binaryx:", "negotiatingx:", "proxyx:"};

constexpr std::array<std::pair<std::string_view, ListenAddress::Tls>, 4> kTlsPrefixes = {{
    {"notls:", ListenAddress::Tls::Off},
    {"notlsx:", ListenAddress::Tls::Off},
    {"btls:", ListenAddress::Tls::Basic},
    {"mtls:", ListenAddress::Tls::Mutual},
}};

constexpr std::array<std::pair<std::string_view, ClientProtocol>, 3> kProtocolPrefixes = {{
    {"proto[ascii]:", ClientProtocol::Ascii},
    {"proto[binary]:", ClientProtocol::Binary},
    {"proto[negotiating]:", ClientProtocol::Auto},
}};

bool take_prefix(std::string_view& text, std::string_view prefix) {
  const bool is_there = text.starts_with(prefix);
  text.remove_prefix(is_there ? prefix.size() : 0);
  return is_there;
}

/// Removes "tag[NAME]:" or "tag_NAME_:" from the front of `text`, if the name has a legal length.
bool take_tag(std::string_view& text, std::string& tag) {
  const bool is_bracket = text.starts_with("tag[");
  if (!is_bracket && !text.starts_with("tag_")) {
    return false;
  }
  const std::string_view rest = text.substr(4);
  const std::size_t end = rest.find(is_bracket ? "]:" : "_:");
  if (end == std::string_view::npos || end == 0 || end > kTagBytesMax) {
    return false;
  }
  tag = rest.substr(0, end);
  text = rest.substr(end + 2);
  return true;
}

/// Removes one prefix from the front of `text`, and returns false if there is none.
bool take_any_prefix(std::string_view& text, ListenAddress& address) {
  for (const auto& [prefix, tls] : kTlsPrefixes) {
    if (take_prefix(text, prefix)) {
      address.tls = tls;
      return true;
    }
  }
  for (const auto& [prefix, protocol] : kProtocolPrefixes) {
    if (take_prefix(text, prefix)) {
      address.protocol = protocol;
      return true;
    }
  }
  if (take_prefix(text, "proto[proxy]:")) {
    address.is_proxy = true;
    return true;
  }
  if (std::ranges::any_of(kBareProtocols,
                          [&](std::string_view prefix) { return take_prefix(text, prefix); })) {
    address.has_bare_protocol = true;
    return true;
  }
  return take_tag(text, address.tag);
}

std::optional<std::uint16_t> read_port(std::string_view text) {
  if (text == "-1") {
    return 0;  // memcached's way to ask for any free port.
  }
  return base::to_number<std::uint16_t>(text);
}

/// Splits "host", "host:port", "[v6]", "[v6]:port" and "v6".
bool split_host(std::string_view text, config::Endpoint& endpoint, bool& has_port) {
  std::string_view port;
  if (text.starts_with('[')) {
    const std::size_t end = text.find(']');
    if (end == std::string_view::npos) {
      return false;
    }
    endpoint.host = text.substr(1, end - 1);
    port = text.substr(end + 1);
    if (!port.empty() && port.front() != ':') {
      return false;
    }
  } else if (const std::size_t colon = text.find(':');
             colon != std::string_view::npos && colon == text.rfind(':')) {
    endpoint.host = text.substr(0, colon);
    port = text.substr(colon);
  } else {
    endpoint.host = text;
  }
  if (endpoint.host == "*") {
    endpoint.host.clear();
  }
  has_port = !port.empty();
  if (!has_port) {
    return true;
  }
  const auto number = read_port(port.substr(1));
  endpoint.port = number.value_or(0);
  return number.has_value();
}

bool parse_one(std::string_view text, ListenAddress& address) {
  while (take_any_prefix(text, address)) {
  }
  if (text.starts_with("tag[") || text.starts_with("tag_") || text.starts_with("proto[")) {
    return false;
  }
  if (take_prefix(text, "unix:")) {
    address.endpoint.path = text;
    return !text.empty();
  }
  return !text.empty() && split_host(text, address.endpoint, address.has_port);
}

/// Returns the addresses that get a listener.
std::vector<ListenAddress> served_addresses(const ListenOptions& listen) {
  std::vector<ListenAddress> addresses = listen.addresses;
  if (!listen.unix_path.empty()) {
    addresses.push_back({.endpoint = {.host = {}, .path = listen.unix_path, .mode = {}}});
  } else if (addresses.empty()) {
    addresses.emplace_back();
  }
  if (!listen.has_tcp) {
    std::erase_if(addresses, [](const ListenAddress& address) {
      return !address.endpoint.is_unix() && !address.has_port;
    });
  }
  return addresses;
}

/// memcached opens no TCP port beside -s. kvferry opens those that -l names, but never the default
/// one on all interfaces.
void warn_of_tcp_beside_socket(const ListenOptions& listen, MemcachedOptions& options) {
  if (listen.unix_path.empty()) {
    return;
  }
  if (std::ranges::any_of(options.listeners, [](const config::ListenerOptions& listener) {
        return !listener.endpoint.is_unix();
      })) {
    options.warnings.emplace_back(
        "TCP is open: the TCP addresses of -l are served beside -s, which memcached does not do; "
        "remove -l and -p to turn TCP off, or replace -s by -l unix:PATH to keep both");
  } else if (listen.port && listen.has_tcp) {
    options.warnings.emplace_back(
        "-s turns TCP off, so -p has no effect; to serve both, write -l unix:PATH,HOST");
  }
}

/// Requires: `options.listeners` is complete.
void warn_of_idle_listen_options(const ListenOptions& listen, MemcachedOptions& options) {
  const auto any_address = [&](auto test) { return std::ranges::any_of(listen.addresses, test); };
  const auto any_listener = [&](auto test) { return std::ranges::any_of(options.listeners, test); };
  const auto warn_if = [&](bool applies, const char* text) {
    if (applies) {
      options.warnings.emplace_back(text);
    }
  };
  const bool is_port_used = any_address([](const ListenAddress& address) {
    return !address.endpoint.is_unix() && !address.has_port;
  });
  warn_if(listen.port && listen.has_tcp && !listen.addresses.empty() && !is_port_used &&
              listen.unix_path.empty() &&
              !any_listener([&](const auto& each) { return each.endpoint.port == listen.port; }),
          "-p has no effect, because each address of -l has its own port or is a Unix socket");
  warn_if(!listen.has_tcp && is_port_used,
          "-p 0 turns off the addresses of -l that have no port; write -l HOST:PORT to serve them");
  warn_if(listen.is_unix_mode_given &&
              !any_listener([](const auto& each) { return each.endpoint.is_unix(); }),
          "-a has no effect without a Unix socket; add -s PATH");
  warn_if(options.has_tls && !any_listener([](const auto& each) { return each.tls.has_value(); }),
          "-Z has no effect, because it does not apply to Unix sockets or to -l notls:");
  warn_if(any_address([](const ListenAddress& address) { return address.has_bare_protocol; }),
          "a prefix of -l such as ascii: has no effect; write proto[ascii]: to select a protocol");
  warn_if(options.lua_files.empty() &&
              any_address([](const ListenAddress& address) { return !address.tag.empty(); }),
          "a tag of -l has no effect without -o proxy_config");
}

/// -Z applies to TCP only.
std::optional<net::TlsOptions> tls_of(const ListenAddress& address,
                                      const MemcachedOptions& options) {
  const bool is_default = address.tls == ListenAddress::Tls::Default;
  if (!options.has_tls || address.tls == ListenAddress::Tls::Off ||
      (is_default && address.endpoint.is_unix())) {
    return std::nullopt;
  }
  net::TlsOptions tls = options.tls;
  if (!is_default) {
    tls.verify =
        address.tls == ListenAddress::Tls::Mutual ? net::TlsVerify::Require : net::TlsVerify::None;
  }
  return tls;
}

base::Result<void> check_needs(const ListenAddress& address, MemcachedOptions& options) {
  const bool is_mutual = address.tls == ListenAddress::Tls::Mutual;
  if ((is_mutual || address.tls == ListenAddress::Tls::Basic) && !options.has_tls) {
    return base::Error(base::ErrorCode::InvalidInput, "-l btls: and -l mtls: need -Z");
  }
  if (address.is_proxy && options.lua_files.empty()) {
    return base::Error(base::ErrorCode::InvalidInput, "-l proto[proxy]: needs -o proxy_config");
  }
  if (is_mutual && options.tls.ca.empty()) {
    options.warnings.emplace_back("-l mtls: refuses every client without -o ssl_ca_cert");
  }
  return {};
}

}  // namespace

base::Result<void> parse_memcached_listen(std::string_view text, std::vector<ListenAddress>& out) {
  const auto refuse = [](std::string_view found) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "-l must be [notls:|btls:|mtls:][proto[ascii|binary|negotiating|proxy]:]"
                       "[tag_NAME_:]host[:port] with a name of 1 to 8 characters, found '" +
                           std::string(found) + "'");
  };
  if (text.find_first_not_of(",;") == std::string_view::npos) {
    return refuse(text);
  }
  while (!text.empty()) {
    const std::string_view one = text.substr(0, text.find_first_of(",;"));
    text.remove_prefix(std::min(text.size(), one.size() + 1));
    if (!one.empty() && !parse_one(one, out.emplace_back())) {
      return refuse(one);
    }
  }
  return {};
}

base::Result<void> place_listeners(const ListenOptions& listen, MemcachedOptions& options) {
  // Beside scripts, -B applies only if some address is reserved for the scripts. Otherwise -B would
  // leave them without a listener.
  std::optional<ClientProtocol> usual_protocol;
  if (listen.is_protocol_given && !options.lua_files.empty()) {
    if (std::ranges::any_of(listen.addresses, &ListenAddress::is_proxy)) {
      usual_protocol = options.protocol;
    } else if (options.protocol == ClientProtocol::Binary) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "-B binary and -o proxy_config cannot be combined, unless an address of "
                         "-l begins with proto[proxy]:");
    } else {
      options.warnings.emplace_back("-B has no effect, because the scripts serve every listener");
    }
  }
  for (const ListenAddress& address : served_addresses(listen)) {
    if (auto checked = check_needs(address, options); !checked) {
      return checked;
    }
    config::ListenerOptions& listener = options.listeners.emplace_back();
    listener.endpoint = address.endpoint;
    if (address.endpoint.is_unix()) {
      listener.endpoint.mode = listen.unix_mode;
    } else if (!address.has_port) {
      listener.endpoint.port = listen.port.value_or(kMemcachedPort);
    }
    listener.backlog = listen.backlog;
    listener.tag = address.tag;
    listener.tls = tls_of(address, options);
    if (!address.is_proxy) {
      listener.store_protocol = address.protocol ? address.protocol : usual_protocol;
    }
  }
  warn_of_tcp_beside_socket(listen, options);
  warn_of_idle_listen_options(listen, options);
  return {};
}

}  // namespace kvferry::cli
