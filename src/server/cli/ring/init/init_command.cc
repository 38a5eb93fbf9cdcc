#include "server/cli/ring/init/init_command.h"

#include <algorithm>
#include <cstdio>
#include <fmt/format.h>
#include <map>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/base/printable.h"
#include "core/base/text.h"
#include "server/cli/ring/init/node_file.h"
#include "server/cli/ring/init/ring_files.h"
#include "server/cli/ring/node_plan.h"
#include "server/cli/ring/terminal_text.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

/// With fewer racks, one failure leaves no majority.
constexpr std::uint32_t kSafeRacksMin = 3;

base::Error init_error(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

bool parse_setup_store(std::string_view text, RingSetup& setup) {
  if (text == "managed") {
    setup.store = SetupStore::Managed;
    return true;
  }
  if (text == "durable" || text == "memory") {
    setup.store = text == "durable" ? SetupStore::Durable : SetupStore::Memory;
    return true;
  }
  const std::string_view kind = base::take_until(text, ":");
  const bool is_redis = kind == "redis" || kind == "valkey";
  setup.store = is_redis ? SetupStore::Redis : SetupStore::Memcached;
  setup.store_port = is_redis ? 6379 : 11211;
  return (is_redis || kind == "memcached" || kind == "memcache") &&
         (text.empty() || base::read_number(text, setup.store_port)) && setup.store_port != 0;
}

/// Turns `--update DIR` into the request's directories, and checks the options that need one.
base::Result<void> settle_init_directories(InitRequest& request, const std::string& update) {
  if (!update.empty() && (!request.from.empty() || !request.out.empty())) {
    return init_error("--update changes its directory in place; leave out --from and --out");
  }
  if (request.from.empty() && request.replaces_authority) {
    return init_error("--new-authority needs --from, with the directory of the ring's files");
  }
  if (update.empty() && request.renews_certificates) {
    return init_error("--renew needs --update; --from always renews the certificates");
  }
  if (!update.empty()) {
    request.is_update = true;
    request.from = request.out = update;
  }
  if (request.from.empty() && !request.removed.empty()) {
    return init_error("--remove needs --from or --update, with the directory of the ring's files");
  }
  return {};
}

/// Checks the options against each other, and applies the defaults.
base::Result<void> settle_init_request(InitRequest& request, const std::string& store,
                                       const std::string& update) {
  RingSetup& setup = request.setup;
  if (auto settled = settle_init_directories(request, update); !settled) {
    return settled;
  }
  if (request.from.empty() && request.added.empty()) {
    return init_error("give the hosts, such as 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1");
  }
  if (!request.from.empty() && (!store.empty() || !setup.home.empty())) {
    return init_error(fmt::format("{} keeps --store and --home; leave them out",
                                  request.is_update ? "--update" : "--from"));
  }
  if (!request.from.empty() && request.is_open && !setup.has_passwords) {
    return init_error("--open takes no passwords or TLS from an existing ring; leave it out");
  }
  if (!store.empty() && !parse_setup_store(store, setup)) {
    return init_error(fmt::format(
        "--store must be managed, durable, memory, redis[:PORT] or memcached[:PORT], found '{}'",
        store));
  }
  setup.has_admin_tls = setup.has_client_tls;
  if (request.from.empty() && setup.store != SetupStore::Memcached) {
    setup.is_cluster = true;
  }
  if (!setup.home.empty() && !setup.home.starts_with('/')) {
    return init_error(fmt::format("--home must be an absolute path, found '{}'", setup.home));
  }
  if (request.out.empty()) {
    request.out = "ring";
  }
  for (std::string* const path : {&request.out, &request.from, &setup.home}) {
    while (path->size() > 1 && path->ends_with('/')) {
      path->pop_back();
    }
  }
  return {};
}

/// Returns the exit status if `ring init` ends here.
std::optional<int> parse_init_request(std::span<const std::string> arguments,
                                      InitRequest& request) {
  std::string store;
  std::string update;
  const std::map<std::string_view, std::string*> targets = {
      {"--out", &request.out},
      {"--from", &request.from},
      {"--update", &update},
      {"--store", &store},
      {"--home", &request.setup.home},
      {"--ordering-datacenter", &request.setup.ordering_datacenter}};
  std::map<std::string_view, std::vector<std::string>> values;
  Subcommand command{"ring init",
                     std::string(kRingInitUsage),
                     {{"--tls", &request.setup.has_tls},
                      {"--cluster", &request.setup.is_cluster},
                      {"--order-remote-writes", &request.setup.orders_remote_writes},
                      {"--client-tls", &request.setup.has_client_tls},
                      {"--passwords", &request.setup.has_passwords},
                      {"--open", &request.is_open},
                      {"--new-authority", &request.replaces_authority},
                      {"--renew", &request.renews_certificates},
                      {"--remove", &request.removed}}};
  for (const auto& [name, target] : targets) {
    command.options.push_back({name, &values[name]});
  }
  if (const std::optional<int> status = command.parse(arguments, request.added)) {
    return status;
  }
  // Refuse a value that looks like an option. A forgotten value would otherwise create a directory
  // with the name of the next option.
  for (const auto& [name, given] : values) {
    if (given.empty()) {
      continue;
    }
    if (given.size() > 1 || given.front().empty() || given.front().starts_with("--")) {
      return command.refuse(fmt::format("'{}' needs exactly one value", name));
    }
    *targets.at(name) = given.front();
  }
  const base::Result<void> settled = settle_init_request(request, store, update);
  return settled ? std::nullopt : std::optional(command.refuse(settled.error().text()));
}

void print_setup_table(const ring::Ring& ring, const std::string& out) {
  std::vector<TableRow> rows = {{"FILES", "DATACENTER", "RACK", "TOKEN", "KEYS", "CLIENTS"}};
  const std::vector<double> shares = ring.shares();
  for (std::size_t at = 0; at < shares.size(); ++at) {
    const ring::RingNode& node = ring.nodes()[at];
    rows.push_back({out + "/" + peer_address_of(node).host, base::terminal_safe(node.datacenter),
                    base::terminal_safe(node.rack), token_list(node),
                    fmt::format("{:.1f} %", shares[at] * 100),
                    client_address_of(node).to_string()});
  }
  fmt::print("{}\n", table_text(rows, "<<<>><"));
}

void print_ordering(const RingSetup& setup, bool orders_remote_writes) {
  const auto ordering =
      std::ranges::count(setup.nodes, setup.ordering_datacenter, &ring::RingNode::datacenter);
  if (ordering == 0 || ordering == std::ssize(setup.nodes)) {
    return;
  }
  fmt::print(
      "{} orders {}.\n", base::terminal_safe(setup.ordering_datacenter),
      orders_remote_writes
          ? "all writes, so a write elsewhere takes one round trip, and fails during a cut"
          : "updates. Elsewhere SET and DEL stay local, and an update can undo them, because "
            "the files have 'order_remote_writes: false'");
}

std::string_view store_sentence(SetupStore store) {
  switch (store) {
    case SetupStore::Durable:
      return "The store is durable. It holds only strings; hashes, lists and job queues need "
             "--store managed.";
    case SetupStore::Managed:
      return "Each node runs its own server, which holds all data types. Install valkey-server or "
             "redis-server on each host.";
    case SetupStore::Memory:
      return "The store is a cache in each node's memory. It holds only strings, and evicts keys "
             "when it is full.";
    case SetupStore::Redis:
      return "The store is Redis, which holds all data types. Give each server appendonly yes and "
             "appendfsync always.";
    case SetupStore::Memcached:
      break;
  }
  return "The store is memcached. It serves only memcached clients, and evicts keys when it is "
         "full.";
}

void print_next_steps(const RingSetup& setup, const std::string& out) {
  fmt::print("{}\n", store_sentence(setup.store));
  if (setup.store_port != 0) {
    fmt::print("Each node needs a {} server of its own at {}:{}.\n",
               setup.store == SetupStore::Redis ? "Redis" : "memcached",
               setup.is_trial() ? "HOST" : "127.0.0.1", setup.store_port);
  }
  const std::string home = base::terminal_safe(setup.home);
  if (setup.home.empty()) {
    fmt::print("Install the files and start the nodes with: kvferry-deploy {}\n", shell_word(out));
  } else if (!setup.is_trial()) {
    fmt::print("Copy each host's files to its {0}, and run: kvferry -c {0}/{1}\n", home,
               kNodeFileName);
  } else {
    fmt::print("Start each node on this machine with: kvferry -c {}/HOST/{}\n", home,
               kNodeFileName);
  }
  if (std::ranges::any_of(setup.nodes, [](const ring::RingNode& node) {
        return peer_address_of(node).port != kSetupPeerPort;
      })) {
    fmt::print(
        "If another ring runs on these hosts, give this one its own directory with --home and its\n"
        "own stores, and change the ports of stats_listen and admin in its files.\n");
  }
  if (setup.has_passwords) {
    fmt::print(
        "Clients log in with the password in {0}/app.pw, and the dashboard's token is in "
        "{0}/admin.pw.\n",
        out);
  }
  if (setup.has_client_tls) {
    fmt::print("Clients {}connect with TLS, and trust the certificate in {}/ca.crt.\n",
               setup.has_passwords ? "and the dashboard's users " : "", out);
  }
  if (const auto port = setup.sentinel_port_of(setup.nodes.front())) {
    fmt::print(
        "A client that is set up for Sentinel finds a working node by itself. Give it the name "
        "'ring',\nand each host with the port of its sentinel_listen, such as {}.\n",
        *port);
  }
  if (setup.is_cluster) {
    fmt::print(
        "Give a Redis Cluster client the hosts with the port of their cluster_listen, such as "
        "{}.\n",
        peer_address_of(setup.nodes.front()).port + kClusterPortOffset);
  }
  fmt::print("Settings for all nodes, such as users, belong in {}/{}.\n", out, kSharedFileName);
  if (setup.has_certificates()) {
    fmt::print("Keep {}/ca.key secret and off the hosts: it admits nodes to the ring.\n", out);
  }
}

void print_steps_of_change(const RingSetup& setup, const std::string& out, std::size_t added) {
  if (added != 0 && setup.is_trial()) {
    fmt::print("Start each new node with: kvferry -c {}/HOST/{}\nThen run:\n", out, kNodeFileName);
  } else if (added != 0 && setup.home.empty()) {
    fmt::print("Start each new node with: kvferry-deploy {} HOST\nThen run this on a member:\n",
               shell_word(out));
  } else if (added != 0) {
    fmt::print(
        "Install all files on each new host, and start its node. Then run this on a member:\n");
  }
  const std::string console =
      setup.is_trial()
          ? fmt::format("{}:{} ", peer_address_of(setup.nodes.front()).host, kSetupConsolePort)
          : "";
  for (const ring::RingNode& node : std::span(setup.nodes).last(added)) {
    fmt::print("  kvferry ring add {}{}\n", console, base::terminal_safe(seed_line(node)));
  }
  if (setup.home.empty()) {
    fmt::print("Give all nodes their new files with: kvferry-deploy {}\n", shell_word(out));
    return;
  }
  fmt::print("To learn the hosts, running nodes need only the file '{}'.\n", kSeedFileName);
}

std::vector<std::string> find_setup_risks(const RingSetup& setup, const ring::Ring& ring) {
  std::vector<std::string> risks;
  for (const ring::Ring::Datacenter& datacenter : ring.datacenters()) {
    if (datacenter.rack_count < kSafeRacksMin) {
      risks.push_back(
          fmt::format("datacenter {} has fewer than {} racks, so one failed node ends its quorum",
                      datacenter.name, kSafeRacksMin));
    }
  }
  if (!setup.is_trial() && !(setup.has_tls && setup.has_passwords)) {
    risks.push_back(fmt::format(
        "{}, so any host that reaches a node can read and write all keys; use a private network",
        setup.has_tls ? "clients need no password" : "the ring has no TLS between its nodes"));
  }
  if (!std::ranges::all_of(setup.nodes, [](const ring::RingNode& node) {
        return is_ip_address(peer_address_of(node).host);
      })) {
    risks.emplace_back("a node that is given by name listens on all IPv4 interfaces of its host");
  }
  return risks;
}

void print_init_warnings(const std::vector<std::string>& warnings) {
  static_cast<void>(std::fflush(stdout));
  for (const std::string& warning : warnings) {
    fmt::print(stderr, "warning: {}\n", base::terminal_safe(warning));
  }
}

}  // namespace

int run_ring_init(std::span<const std::string> arguments) {
  InitRequest request;
  if (const std::optional<int> status = parse_init_request(arguments, request)) {
    return *status;
  }
  RingFiles init(request);
  if (const base::Result<void> written = init.write(); !written) {
    fmt::print(stderr, "kvferry ring init: {}\n", base::terminal_safe(written.error().text()));
    return 1;
  }
  const std::string out = base::terminal_safe(request.out);
  // kvferry-deploy runs an update without hosts each time, so that one prints only its warnings.
  const bool is_quiet = request.is_update && request.added.empty() && request.removed.empty();
  if (is_quiet) {
    print_init_warnings(init.warnings());
    return 0;
  }
  print_setup_table(init.layout(), out);
  print_ordering(init.setup(), init.orders_remote_writes());
  if (request.from.empty()) {
    print_next_steps(init.setup(), out);
  } else if (request.replaces_authority) {
    fmt::print(
        "Install these in turn, and reload every node after each: a ca.crt with both authorities,\n"
        "the new node.crt and node.key, and the new ca.crt alone. From now on, give --from {}.\n",
        out);
  } else {
    print_steps_of_change(init.setup(), out, request.added.size());
  }
  print_init_warnings(init.warnings());
  print_init_warnings(find_setup_risks(init.setup(), init.layout()));
  return 0;
}

}  // namespace kvferry::cli
