#include "config/ring/peer_reader.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <string>

#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"
#include "config/syntax/source.h"

namespace kvferry::config {
namespace {

/// `text` is "host" or "host:port", and comes from `origin`.
void set_advertised(std::string text, std::string_view origin, NodeDraft& draft, Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  const bool has_port =
      text.starts_with('[') ? !text.ends_with(']') : std::ranges::count(text, ':') == 1;
  if (!has_port) {
    text += fmt::format(":{}", node.peer_listen.port);
  }
  Endpoint endpoint;
  const bool is_address = !parse_endpoint(text, {}, endpoint).is_set();
  node.advertised = {.host = endpoint.host, .port = endpoint.port};
  // Gossip and seeds are divided at these characters.
  if (!is_address || !node.advertised.names_host() ||
      text.find_first_of(" ,|$") != std::string::npos) {
    reader.fail(
        place_of(draft, "advertise"), "E-addr", "advertise",
        fmt::format("other nodes cannot connect to '{}' of {}", printable(text, 80), origin),
        "write the name or address of this machine, as host or host:port");
  }
}

void read_advertised(NodeDraft& draft, Reader& reader) {
  if (draft.node->find("advertise") != nullptr) {
    set_advertised(place_of(draft, "advertise").text, "'advertise'", draft, reader);
    return;
  }
  const ring::NodeConfig& node = draft.file.node;
  if (!node.has_gossip && node.seed_provider != ring::SeedProvider::Etcd) {
    return;  // It tells nobody where it is.
  }
  for (const char* const name : {"DYN_ADVERTISE_ADDR", "EC2_PUBLIC_HOSTNAME", "PUBLIC_HOSTNAME"}) {
    const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nobody sets any.
    if (value != nullptr && *value != '\0') {
      set_advertised(value, name, draft, reader);
      return;
    }
  }
}

bool is_own_seed(const ring::Seed& seed, const ring::NodeConfig& node) {
  return seed.datacenter == node.datacenter && seed.rack == node.rack &&
         seed.tokens == node.tokens && seed.port == node.peer_listen.port &&
         (seed.host == node.peer_listen.host || !node.peer_listen.names_host());
}

}  // namespace

void complete_advertised(NodeDraft& draft, Reader& reader) {
  read_advertised(draft, reader);
  ring::NodeConfig& node = draft.file.node;
  const auto own = std::ranges::find_if(
      node.seeds, [&](const ring::Seed& seed) { return is_own_seed(seed, node); });
  if (own == node.seeds.end()) {
    return;
  }
  if (!node.peer_address().names_host()) {
    node.advertised = {.host = own->host, .port = own->port};
  }
  own->host = node.peer_address().host;
  own->port = node.peer_address().port;
}

void check_peer_options(const NodeDraft& draft, Reader& reader) {
  const ring::NodeConfig& node = draft.file.node;
  const auto has_several_tokens = [](const auto& one) { return one.tokens.size() > 1; };
  if (node.has_c_nodes &&
      (has_several_tokens(node) || std::ranges::any_of(node.seeds, has_several_tokens))) {
    const std::string_view key = has_several_tokens(node) ? "tokens" : "dyn_seeds";
    reader.fail(place_of(draft, key), "E-range", key,
                "Dynomite's C nodes know only one token of each node",
                "give each node one token, or remove gossip_compat when the last C node is gone");
  }
  if (node.refuses_plain_frames() && (node.secure != ring::SecureOption::All || node.has_gossip)) {
    reader.fail(place_of(draft, "peer_auth"), "E-missing", "peer_auth",
                "'peer_auth: strict' would refuse what other nodes send in the clear",
                "set peer_tls_cert, peer_tls_key and peer_tls_ca; or secure_server_option: all "
                "with enable_gossip: false");
  }
}

}  // namespace kvferry::config
