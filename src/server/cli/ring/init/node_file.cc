#include "server/cli/ring/init/node_file.h"

#include <cstdint>
#include <fmt/format.h>
#include <string_view>

#include "config/syntax/yaml_text.h"
#include "server/cli/ring/node_plan.h"

namespace kvferry::cli {
namespace {

/// Returns one line of a top-level mapping.
std::string setting_line(std::string_view key, std::string_view value,
                         std::string_view comment = {}) {
  const std::string line = fmt::format("  {}: {}", key, config::yaml_scalar(value).text);
  return comment.empty() ? line + "\n" : fmt::format("{:<32} # {}\n", line, comment);
}

class NodeFileText {
 public:
  NodeFileText(const RingSetup& setup, const ring::RingNode& node)
      : setup_(setup),
        node_(node),
        peer_(peer_address_of(node)),
        config_directory_(node_config_directory(setup, node)),
        data_directory_(setup.home.empty() ? std::string(kPackageDataDirectory)
                                           : config_directory_) {}

  std::string text() const {
    return "ring:\n" + identity() + seeds() + replication() + store() + tls() +
           (setup_.has_client_tls ? certificate_line() : "") + open_commands() + "kvferry:\n" +
           process() + access() +
           (setup_.store == SetupStore::Memory ? "memory:\n  protocol: store\n" : "");
  }

 private:
  /// Binds all interfaces if the host is a name, because a host often resolves its own name to a
  /// loopback address.
  std::string public_listener(std::uint16_t port) const {
    return ring::NodeAddress{.host = is_ip_address(peer_.host) ? peer_.host : "0.0.0.0",
                             .port = port}
        .to_string();
  }

  std::string local_address(std::uint16_t port) const {
    return ring::NodeAddress{.host = setup_.is_trial() ? peer_.host : "127.0.0.1", .port = port}
        .to_string();
  }

  std::string identity() const {
    return setting_line("datacenter", node_.datacenter) + setting_line("rack", node_.rack) +
           fmt::format("  tokens: '{}'\n", token_list(node_)) +
           setting_line("listen", public_listener(client_address_of(node_).port), "for clients") +
           sentinel() + cluster() +
           setting_line("dyn_listen", public_listener(peer_.port), "for the other nodes") +
           setting_line("stats_listen", local_address(kSetupConsolePort),
                        "for the kvferry ring commands");
  }

  /// The seeds go in a file, which unlike `dyn_seeds` can change without a restart. A ring that has
  /// already lost a node cannot afford a restart.
  std::string seeds() const {
    return (is_ip_address(peer_.host) ? "" : setting_line("advertise", peer_.host)) +
           setting_line("dyn_seed_provider", "file_provider") +
           fmt::format(
               "  dyn_seed_options: {{file: {}, interval: 5s}}\n",
               config::yaml_scalar(fmt::format("{}/{}", config_directory_, kSeedFileName)).text);
  }

  std::string replication() const {
    return setting_line("hash", setup_.is_cluster ? "cluster_slot" : "murmur") +
           setting_line("hash_tag", "{}") + setting_line("convergence", "on") +
           setting_line("ordering_datacenter", setup_.ordering_datacenter) +
           (setup_.orders_remote_writes ? "  order_remote_writes: true\n" : "") +
           setting_line("read_consistency", "DC_QUORUM") +
           setting_line("write_consistency", "DC_QUORUM") +
           setting_line("hint_dir", data_directory_ + "/hints");
  }

  std::string store() const {
    if (setup_.store == SetupStore::Durable) {
      return setting_line("durable", data_directory_ + "/data");
    }
    if (setup_.store == SetupStore::Managed) {
      return setting_line("managed", data_directory_ + "/data");
    }
    if (setup_.store == SetupStore::Memory) {
      return setting_line("store", "memory");
    }
    return setting_line("data_store", setup_.store == SetupStore::Redis ? "redis" : "memcache") +
           fmt::format("  servers: [\"{}:1\"]\n", local_address(setup_.store_port));
  }

  std::string tls() const {
    if (!setup_.has_tls) {
      return {};
    }
    return setting_line("peer_tls_cert", config_directory_ + "/node.crt") +
           setting_line("peer_tls_key", config_directory_ + "/node.key") +
           setting_line("peer_tls_ca", config_directory_ + "/ca.crt");
  }

  std::string sentinel() const {
    const auto port = setup_.sentinel_port_of(node_);
    if (!port) {
      return {};
    }
    std::string lines = setting_line("sentinel_listen", public_listener(*port),
                                     "for clients that are set up for Sentinel");
    if (setup_.has_primary_port && setup_.is_free_port(*port + 1)) {
      lines +=
          setting_line("primary_listen", public_listener(static_cast<std::uint16_t>(*port + 1)),
                       "to which Sentinel sends them");
    }
    return lines;
  }

  std::string cluster() const {
    const auto port = static_cast<std::uint16_t>(peer_.port + kClusterPortOffset);
    return setup_.is_cluster
               ? setting_line("cluster_listen", public_listener(port), "for Redis Cluster clients")
               : "";
  }

  std::string certificate_line() const {
    return fmt::format("  tls: {{cert: {}, key: {}}}\n",
                       config::yaml_scalar(config_directory_ + "/node.crt").text,
                       config::yaml_scalar(config_directory_ + "/node.key").text);
  }

  /// Frameworks clear their caches with these, and any client can scan and delete all keys anyway.
  std::string open_commands() const {
    const bool is_open =
        setup_.allows_flush && !setup_.has_passwords && setup_.store != SetupStore::Memcached;
    return is_open ? "  allow: [flushall, flushdb, keys]\n" : "";
  }

  std::string process() const {
    std::string lines;
    if (setup_.home.empty()) {
      lines +=
          "  takeover_socket: /run/kvferry/takeover.sock\n"
          "  log: {file: /var/log/kvferry/kvferry.log}\n";
    }
    if (setup_.store == SetupStore::Memory) {
      lines += "  store: {memory: 1gb}           # The store evicts keys beyond this size.\n";
    }
    return lines;
  }

  /// Load balancers need the admin server for health checks, but it stays on loopback unless a
  /// token protects it.
  std::string access() const {
    if (!setup_.has_passwords && !setup_.has_admin_token) {
      return "  admin:\n  " + setting_line("listen", local_address(kSetupAdminPort));
    }
    std::string admin =
        fmt::format("  admin:\n  {}  {}", setting_line("listen", public_listener(kSetupAdminPort)),
                    setting_line("token", "file:" + config_directory_ + "/admin.pw"));
    if (setup_.has_admin_tls) {
      admin += "  " + certificate_line();
    }
    if (!setup_.has_passwords) {
      return admin;
    }
    const std::string user = fmt::format(
        "user default on >file:{}/app.pw allkeys allchannels +@all role=admin", config_directory_);
    return fmt::format("{}  users:\n  - {}\n", admin, config::yaml_scalar(user).text);
  }

  const RingSetup& setup_;
  const ring::RingNode& node_;
  ring::NodeAddress peer_;
  std::string config_directory_;
  std::string data_directory_;
};

}  // namespace

std::string node_config_directory(const RingSetup& setup, const ring::RingNode& node) {
  if (setup.home.empty()) {
    return "/etc/kvferry";
  }
  const std::string host = peer_address_of(node).host;
  if (const auto kept = setup.kept_directories.find(host); kept != setup.kept_directories.end()) {
    return kept->second;
  }
  return setup.is_trial() ? setup.home + "/" + host : setup.home;
}

std::string node_file_text(const RingSetup& setup, const ring::RingNode& node) {
  return NodeFileText(setup, node).text();
}

std::string seed_file_text(const RingSetup& setup) {
  std::string text = "# host:port:rack:datacenter:tokens\n";
  for (const ring::RingNode& node : setup.nodes) {
    text += seed_line(node) + "\n";
  }
  return text;
}

ring::NodeAddress client_address_of(const ring::RingNode& node) {
  ring::NodeAddress address = peer_address_of(node);
  ++address.port;
  return address;
}

}  // namespace kvferry::cli
