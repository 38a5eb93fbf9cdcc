#include "server/cli/ring/init/ring_setup.h"

#include <algorithm>
#include <arpa/inet.h>
#include <filesystem>
#include <fmt/format.h>
#include <set>
#include <system_error>
#include <utility>

#include "config/ring/dynomite_reader.h"
#include "config/syntax/source.h"
#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "server/cli/ring/file_survey.h"

namespace kvferry::cli {
namespace {

base::Error setup_error(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

base::Error first_error_of(const std::vector<config::Problem>& problems) {
  const auto error =
      std::ranges::find(problems, config::Severity::Error, &config::Problem::severity);
  KVF_CHECK(error != problems.end());
  return setup_error(config::headline(*error));
}

bool has_loopback_address(const ring::RingNode& node) {
  const std::string host = peer_address_of(node).host;
  return is_ip_address(host) && (host.starts_with("127.") || host == "::1");
}

bool is_dns_name(std::string_view host) {
  constexpr std::string_view kLabelBytes = "abcdefghijklmnopqrstuvwxyz0123456789-_";
  std::string_view label;
  while (!host.empty()) {
    label = base::take_until(host, ".");
    if (label.empty() || label.find_first_not_of(kLabelBytes) != std::string_view::npos) {
      return false;
    }
  }
  return !base::to_number(label);  // A name that ends in a number is a mistyped address.
}

/// Returns an empty text if the node's address is usable.
std::string_view find_address_problem(const ring::RingNode& node, const RingSetup& setup) {
  const ring::NodeAddress peer = peer_address_of(node);
  const std::string host = base::lower_case(peer.host);
  if (!peer.names_host() || !(is_ip_address(host) || is_dns_name(host))) {
    return "give the IP address or DNS name at which the other hosts reach this one";
  }
  if (host == "localhost" || has_loopback_address(node) != setup.is_trial()) {
    return "other hosts cannot reach a loopback address; for a trial on one machine, give all "
           "nodes addresses such as 127.0.0.1 and 127.0.0.2";
  }
  if (!setup.is_free_port(peer.port) || !setup.is_free_port(peer.port + 1)) {
    return "a node needs this port for its peers and the next one for its clients, beside those of "
           "its store, admin server and console; choose another";
  }
  if (setup.is_cluster && !setup.is_free_port(peer.port + kClusterPortOffset)) {
    return "cluster clients need the fourth port after this one, which is not free; choose another";
  }
  return {};
}

std::vector<std::string> find_node_files(const std::string& directory) {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; entry != end;
       entry.increment(error)) {
    if (std::filesystem::exists(entry->path() / kNodeFileName, error)) {
      paths.push_back(entry->path() / kNodeFileName);
    }
  }
  std::ranges::sort(paths);
  return paths;
}

SetupStore setup_store_of(const config::RingNodeFile& file) {
  if (file.node.managed.is_on()) {
    return SetupStore::Managed;
  }
  if (!file.node.store.is_set()) {
    return file.durable.is_on() ? SetupStore::Durable : SetupStore::Memory;
  }
  return file.node.protocol == ring::StoreProtocol::Redis ? SetupStore::Redis
                                                          : SetupStore::Memcached;
}

}  // namespace

bool RingSetup::is_free_port(int port) const {
  return port <= UINT16_MAX && port != kSetupAdminPort && port != kSetupConsolePort &&
         port != store_port;
}

std::optional<std::uint16_t> RingSetup::sentinel_port_of(const ring::RingNode& node) const {
  const int port = peer_address_of(node).port + 2;
  const bool has_port = has_sentinel && store != SetupStore::Memcached && is_free_port(port);
  return has_port ? std::optional(static_cast<std::uint16_t>(port)) : std::nullopt;
}

bool RingSetup::is_trial() const {
  return !nodes.empty() && has_loopback_address(nodes.front());
}

ring::NodeAddress peer_address_of(const ring::RingNode& node) {
  const std::string_view name = node.name;
  const std::size_t colon = name.rfind(':');
  return {.host = std::string(base::trim(name.substr(0, colon), "[]")),
          .port = base::leading_number<std::uint16_t>(name.substr(colon + 1))};
}

bool is_ip_address(const std::string& host) {
  in6_addr address{};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

base::Result<void> check_setup(const RingSetup& setup) {
  if (setup.nodes.empty() || setup.nodes.size() > kSetupNodesMax) {
    return setup_error(fmt::format("the ring would have {} nodes; give 1 to {}", setup.nodes.size(),
                                   kSetupNodesMax));
  }
  std::set<std::string> hosts;
  for (const ring::RingNode& node : setup.nodes) {
    std::string_view problem = find_address_problem(node, setup);
    if (!hosts.insert(base::lower_case(peer_address_of(node).host)).second) {
      problem =
          "its host has a node already; give each node a host of its own, or 127.0.0.1, 127.0.0.2 "
          "and so on for a trial";
    }
    if (node.datacenter == ring::kLocalOrdering) {
      problem =
          "'local' has its own meaning in ordering_datacenter; choose another datacenter name";
    }
    if ((node.rack + node.datacenter).find_first_of("#/") != std::string::npos) {
      problem = "choose names without '#' and '/' for its rack and datacenter";
    }
    if (!problem.empty()) {
      return setup_error(fmt::format("node '{}': {}", node.name, problem));
    }
  }
  if (std::ranges::count(setup.nodes, setup.ordering_datacenter, &ring::RingNode::datacenter) ==
          0 &&
      setup.ordering_datacenter != ring::kLocalOrdering) {
    return setup_error(
        fmt::format("no node is in the ordering datacenter '{}'; name one with "
                    "--ordering-datacenter",
                    setup.ordering_datacenter));
  }
  if (setup.is_cluster && setup.store == SetupStore::Memcached) {
    return setup_error("a ring of memcached servers has no Redis clients; leave out --cluster");
  }
  if (setup.has_passwords && setup.store == SetupStore::Memcached) {
    return setup_error(
        "memcached clients cannot log in to a ring; give --open in place of --passwords");
  }
  return {};
}

base::Result<RingSetup> read_setup(const std::string& directory) {
  const std::vector<std::string> paths = find_node_files(directory);
  if (paths.empty()) {
    return setup_error(
        fmt::format("'{}' has no readable HOST/{}; name a directory that 'ring init' wrote",
                    directory, kNodeFileName));
  }
  // The process keys are searched as text, because their loader needs the host's password files.
  const base::Result<std::string> text = base::read_text_file(paths.front(), config::kFileBytesMax);
  if (!text) {
    return text.error();
  }
  const config::LoadedNodes files = config::load_nodes(paths);
  if (files.nodes.empty()) {
    return first_error_of(files.problems);
  }
  const ring::RingSurvey survey = survey_files(files);
  if (!survey.faults.empty()) {
    return setup_error(survey.faults.front());
  }
  const bool is_cluster = survey.options.hash == ring::KeyHash::ClusterSlot;
  if (survey.options !=
      ring::RingOptions{.hash = RingSetup{.is_cluster = is_cluster}.hash(), .hash_tag = "{}"}) {
    return setup_error(
        fmt::format("{} has another hash, hash_tag or distribution than 'ring init' writes; plan "
                    "the change with 'kvferry ring --add', and edit the files yourself",
                    paths.front()));
  }
  const ring::NodeConfig& node = files.nodes.front().node;
  const auto mentions = [&](std::string_view word) {
    return text->find(word) != std::string::npos;
  };
  RingSetup setup{
      .nodes = survey.nodes,
      .ordering_datacenter = node.convergence.ordering_datacenter,
      .store = setup_store_of(files.nodes.front()),
      .store_port = node.store.port,
      .is_cluster = is_cluster,
      .orders_remote_writes = mentions("order_remote_writes: true"),
      .has_tls = !node.peer_tls.cert.empty(),
      .has_client_tls = files.nodes.front().tls.has_value(),
      .has_admin_tls = files.nodes.front().tls.has_value() && mentions("\n    tls: {cert: "),
      .has_sentinel = node.sentinel_listen.is_set(),
      .has_primary_port = node.primary_listen.is_set(),
      .allows_flush = !files.nodes.front().allow.empty(),
      .has_admin_token = mentions("/admin.pw")};
  // The token alone proves nothing, because a ring without passwords gets one when its admin port
  // is opened. Any sign of logins beside it counts, so that no new node is left open to clients.
  std::error_code ignored;
  const bool has_logins = mentions("users:") || mentions("acl_file:") ||
                          std::filesystem::exists(directory + "/app.pw", ignored);
  setup.has_passwords = mentions("/app.pw") || (setup.has_admin_token && has_logins);
  const auto data = std::filesystem::path(node.convergence.hint_dir).parent_path();
  if (data != kPackageDataDirectory || !mentions("takeover_socket")) {
    setup.home = setup.is_trial() ? data.parent_path() : data;
  }
  for (const config::RingNodeFile& file : files.nodes) {
    if (setup.is_trial()) {
      setup.kept_directories[file.node.peer_address().host] =
          std::filesystem::path(file.node.convergence.hint_dir).parent_path();
    }
  }
  return setup;
}

}  // namespace kvferry::cli
