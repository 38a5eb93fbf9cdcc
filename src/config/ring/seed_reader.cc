#include "config/ring/seed_reader.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <optional>

#include "config/advice/idle_keys.h"
#include "config/field.h"
#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"

namespace kvferry::config {
namespace {

using ring::SeedOptions;
using ring::SeedProvider;

/// Parses "http://host:port", "https://host:port" or "host:port".
std::optional<ring::SeedEndpoint> parse_seed_endpoint(std::string_view text) {
  const bool has_tls = text.starts_with("https://");
  if (has_tls || text.starts_with("http://")) {
    text.remove_prefix(text.find("//") + 2);
  }
  Endpoint endpoint;
  if (text.find('/') != std::string_view::npos || parse_endpoint(text, {}, endpoint).is_set()) {
    return std::nullopt;
  }
  return ring::SeedEndpoint{.host = endpoint.host, .port = endpoint.port, .has_tls = has_tls};
}

void read_seed_endpoints(SeedOptions& options, const Value& value, Reader& reader) {
  for (const Node* item : value.node->items) {
    if (const auto endpoint = parse_seed_endpoint(item->text)) {
      options.endpoints.push_back(*endpoint);
    } else {
      reader.fail(*item, "E-addr", "endpoints",
                  fmt::format("'{}' is not a valid endpoint", printable(item->text, 80)),
                  value.info->hint);
    }
  }
}

void read_seed_path(SeedOptions& options, const Value& value, Reader& reader) {
  const auto is_visible = [](char byte) { return byte > ' ' && byte <= '~'; };
  if (!value.text.starts_with('/') || !std::ranges::all_of(value.text, is_visible)) {
    reader.fail_value(value, "E-range", "'path' must begin with / and have no spaces");
  }
  options.path = value.text;
}

YamlValue write_seed_endpoints(const SeedOptions& options, const Writer& writer) {
  std::vector<std::string> urls;
  urls.reserve(options.endpoints.size());
  for (const ring::SeedEndpoint& endpoint : options.endpoints) {
    const ring::NodeAddress address{.host = endpoint.host, .port = endpoint.port};
    urls.push_back((endpoint.has_tls ? "https://" : "http://") + address.to_string());
  }
  return writer.value(urls);
}

constexpr Key<SeedOptions> kSeedKeys[] = {
    {{.name = "interval",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .default_text = "30s",
      .doc = "Polling interval."},
     kField<SeedOptions, &SeedOptions::interval>},
    {{.name = "timeout",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .default_text = "5s",
      .doc = "Request timeout; keep it below a third of `lease_ttl`."},
     kField<SeedOptions, &SeedOptions::timeout>},
    {{.name = "lease_ttl",
      .type = ValueType::Duration,
      .least = 1000,
      .most = kHourMillis,
      .default_text = "30s",
      .doc = "etcd lease, equal on all nodes."},
     kField<SeedOptions, &SeedOptions::lease_ttl>},
    {{.name = "endpoints",
      .type = ValueType::List,
      .hint = "write a list of http://host:port or https://host:port",
      .doc = "HTTP or HTTPS URLs of etcd or Florida. Florida's default is `DYNOMITE_FLORIDA_IP` "
             "and `DYNOMITE_FLORIDA_PORT`, or `127.0.0.1:8080`."},
     {read_seed_endpoints, write_seed_endpoints}},
    {{.name = "path",
      .doc = "Florida's path; by default the request in `DYNOMITE_FLORIDA_REQUEST`, or "
             "`/REST/v1/admin/get_seeds`."},
     {read_seed_path,
      [](const SeedOptions& options, const Writer& writer) {
        // A path in the file would override the request from the environment.
        return options.request.empty() ? writer.value(options.path) : YamlValue();
      }}},
    {{.name = "file", .doc = "Path of the file for `file_provider`."},
     kField<SeedOptions, &SeedOptions::file>},
    {{.name = "dns_name",
      .doc =
          "Name of the TXT records; by default `DYNOMITE_DNS_NAME`, or `_dynomite.ec2-internal`."},
     kField<SeedOptions, &SeedOptions::dns_name>},
    {{.name = "name_servers",
      .doc = "Comma-separated `ip:port` resolvers for `dns_name` and `endpoints`, instead of the "
             "system's."},
     kField<SeedOptions, &SeedOptions::name_servers>},
    {{.name = "prefix",
      .doc = "etcd prefix, unique per ring; by default `/kvferry/` and the pool's name."},
     kField<SeedOptions, &SeedOptions::prefix>},
    {{.name = "user", .doc = "etcd user who may read and write the prefix."},
     kField<SeedOptions, &SeedOptions::user>},
    {{.name = "password_file", .doc = "File with the password of `user`."},
     kField<SeedOptions, &SeedOptions::password_file>},
    {{.name = "tls_ca", .doc = "CA for HTTPS, instead of the system's."},
     kField<SeedOptions, &SeedOptions::tls_ca>},
    {{.name = "tls_cert", .doc = "Client certificate for HTTPS."},
     kField<SeedOptions, &SeedOptions::tls_cert>},
    {{.name = "tls_key", .doc = "Private key for `tls_cert`."},
     kField<SeedOptions, &SeedOptions::tls_key>},
};

std::string variable_or(const char* name, const char* otherwise) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no setenv calls.
  return value == nullptr || *value == '\0' ? otherwise : value;
}

/// Completes the options of one provider. Problems are shown where the file names it.
class SeedCompletion {
 public:
  SeedCompletion(ring::NodeConfig& node, const Node& place, Reader& reader)
      : node_(node), options_(node.seed_options), place_(place), reader_(reader) {}

  void complete() {
    switch (node_.seed_provider) {
      case SeedProvider::Simple:
        require(options_ == SeedOptions(), "E-unsupported",
                "simple_provider has no 'dyn_seed_options'",
                "name their provider in dyn_seed_provider");
        break;
      case SeedProvider::File:
        require(!options_.file.empty(), "E-missing", "file_provider needs a file",
                "add dyn_seed_options: { file: /etc/kvferry/seeds }");
        break;
      case SeedProvider::Dns:
        complete_dns();
        break;
      case SeedProvider::Florida:
        complete_florida();
        break;
      case SeedProvider::Etcd:
        complete_etcd();
        break;
    }
  }

 private:
  void require(bool holds, std::string_view code, std::string_view message, std::string_view hint) {
    if (!holds) {
      reader_.fail(place_, code, "dyn_seed_provider", std::string(message), hint);
    }
  }

  void complete_dns() {
    if (options_.dns_name.empty()) {
      options_.dns_name = variable_or("DYNOMITE_DNS_NAME", "_dynomite.ec2-internal");
      require(variable_or("DYNOMITE_DNS_TYPE", "TXT") == "TXT", "E-unsupported",
              "DYNOMITE_DNS_TYPE must be TXT: an address record has no rack or token",
              "to follow A or AAAA records, write host names in dyn_seeds");
    }
  }

  void complete_florida() {
    if (options_.path.empty()) {
      options_.path = "/REST/v1/admin/get_seeds";
      options_.request = variable_or("DYNOMITE_FLORIDA_REQUEST", "");
    }
    if (options_.endpoints.empty()) {
      const auto endpoint =
          parse_seed_endpoint(fmt::format("{}:{}", variable_or("DYNOMITE_FLORIDA_IP", "127.0.0.1"),
                                          variable_or("DYNOMITE_FLORIDA_PORT", "8080")));
      require(endpoint.has_value(), "E-addr",
              "DYNOMITE_FLORIDA_IP and DYNOMITE_FLORIDA_PORT do not form a valid address",
              "correct them, or add dyn_seed_options: { endpoints: [...] }");
      options_.endpoints.push_back(endpoint.value_or(ring::SeedEndpoint()));
    }
  }

  void complete_etcd() {
    if (options_.prefix.empty()) {
      options_.prefix = fmt::format("/kvferry/{}", node_.name);
    }
    if (!options_.prefix.ends_with('/')) {
      options_.prefix += '/';
    }
    require(!options_.endpoints.empty(), "E-missing", "etcd_provider needs endpoints",
            "add dyn_seed_options: { endpoints: ['http://10.0.0.9:2379'] }");
    require(options_.user.empty() == options_.password_file.empty(), "E-missing",
            "'user' and 'password_file' go together", "write both, or neither");
    require(!node_.has_gossip, "E-unsupported",
            "gossip cannot be used with etcd_provider: they could disagree about a token's owner",
            "write enable_gossip: false; etcd provides the membership");
    require(node_.tokens.size() <= ring::kEtcdTokensMax, "E-range",
            fmt::format("a node may claim {} tokens in etcd", ring::kEtcdTokensMax),
            "give it fewer");
    require(node_.peer_address().names_host(), "E-addr",
            "etcd_provider needs the address at which peers reach this node",
            "write the address of this machine in dyn_listen or advertise");
  }

  const ring::NodeConfig& node_;
  SeedOptions& options_;
  const Node& place_;
  Reader& reader_;
};

bool is_used_by(SeedProvider provider, std::string_view key) {
  if (key == "file" || key == "dns_name" || key == "path") {
    return provider == (key == "file"   ? SeedProvider::File
                        : key == "path" ? SeedProvider::Florida
                                        : SeedProvider::Dns);
  }
  if (key == "prefix" || key == "user" || key == "password_file") {
    return provider == SeedProvider::Etcd;
  }
  const bool needs_http = key == "endpoints" || key.starts_with("tls_");
  return !needs_http || provider == SeedProvider::Etcd || provider == SeedProvider::Florida;
}

}  // namespace

std::vector<const KeyInfo*> seed_option_infos() {
  return infos_of<SeedOptions>(kSeedKeys);
}

void read_seed_options(NodeDraft& draft, const Value& value, Reader& reader) {
  reader.read_mapping<SeedOptions>(*value.node, kSeedKeys, {.noun = "'dyn_seed_options'"},
                                   draft.file.node.seed_options);
}

YamlValue write_seed_options(const RingNodeFile& file, const Writer& writer) {
  if (file.node.seed_provider == SeedProvider::Simple) {
    return {};
  }
  return writer.block_mapping<SeedOptions>(kSeedKeys, file.node.seed_options);
}

void complete_seed_options(NodeDraft& draft, Reader& reader) {
  SeedCompletion(draft.file.node, place_of(draft, "dyn_seed_provider"), reader).complete();
  const SeedProvider provider = draft.file.node.seed_provider;
  for (const Node::Entry& entry : place_of(draft, "dyn_seed_options").entries) {
    if (provider != SeedProvider::Simple && !is_used_by(provider, entry.key->text)) {
      reader.note(Severity::Warning, *entry.key, kIdleCode, entry.key->text,
                  fmt::format("'{}' has no effect with this 'dyn_seed_provider'", entry.key->text));
    }
  }
}

}  // namespace kvferry::config
