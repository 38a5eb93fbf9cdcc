#include "server/cli/resize/client_ledger.h"

#include <algorithm>
#include <utility>

#include "core/base/text.h"

namespace kvferry::cli {
namespace {

/// A server that listens for IPv6 writes an IPv4 client as [::ffff:10.0.0.1]:4000.
std::string plain_client_address(std::string_view address) {
  constexpr std::string_view kMapped = "[::ffff:";
  std::string plain(address);
  if (const std::size_t end = plain.find(']');
      plain.starts_with(kMapped) && plain.find('.') < end && end != std::string::npos) {
    plain.erase(end, 1).erase(0, kMapped.size());
  }
  return plain;
}

std::string_view client_field(std::string_view line, std::string_view name) {
  for (const std::string_view word : base::split_words(line)) {
    if (word.starts_with(name)) {
      return word.substr(name.size());
    }
  }
  return {};
}

bool is_ignored_client(const ListedClient& client, const IgnoredClients& ignored) {
  const auto address = placement::parse_host_and_port(client.address);
  return address && std::ranges::any_of(ignored.addresses, [&](const auto& pattern) {
           return pattern.matches(address->host, address->port);
         });
}

/// Removes the connections of this process from `clients`.
void remove_own_clients(const ClientReport& report, std::vector<ListedClient>& clients) {
  if (!host_of_client(report.asker).empty() &&
      std::ranges::count(clients, report.asker, &ListedClient::address) != 0) {
    std::erase_if(clients,
                  [&](const auto& one) { return report.own_sockets.contains(one.address); });
    return;
  }
  // Behind a NAT, and on a Unix socket, only the number of connections from our host can be
  // compared.
  const auto asker = std::ranges::find_if(clients, &ListedClient::is_asker);
  const std::string host = asker == clients.end() ? "" : host_of_client(asker->address);
  const auto is_of_host = [&](const auto& one) { return host_of_client(one.address) == host; };
  if (std::cmp_less_equal(std::ranges::count_if(clients, is_of_host), report.own_sockets.size())) {
    std::erase_if(clients, is_of_host);
  }
}

}  // namespace

std::vector<ListedClient> parse_client_list(std::string_view text) {
  std::vector<ListedClient> clients;
  while (!text.empty()) {
    const std::string_view line = base::take_until(text, "\n");
    const std::string_view flags = client_field(line, "flags=");
    // The link of a replica to its primary is no connection that this server has accepted.
    if (line.starts_with("id=") && flags.find('M') == std::string_view::npos) {
      clients.push_back({.id = std::string(client_field(line, "id=")),
                         .address = plain_client_address(client_field(line, "addr=")),
                         .is_peer = flags.find('S') != std::string_view::npos ||
                                    client_field(line, "name=").starts_with("sentinel-"),
                         .is_asker = client_field(line, "cmd=").starts_with("client") &&
                                     client_field(line, "idle=") == "0"});
    }
  }
  return clients;
}

std::vector<ListedClient> parse_stats_conns(std::string_view text) {
  std::vector<ListedClient> clients;
  std::string_view address;
  while (!text.empty()) {
    std::string_view line = base::trim(base::take_until(text, "\n"));
    const std::string_view descriptor = base::take_until(line, ":");
    const std::string_view name = base::take_until(line, " ");
    if (name == "addr") {
      address = line;
    }
    // A connection in the state conn_watch receives a dump or a log, and runs no command.
    if (name == "state" && line != "conn_listening" && line != "conn_watch" &&
        !line.starts_with("conn_clos") && !address.starts_with("udp")) {
      const std::string plain = plain_client_address(address.substr(address.find(':') + 1));
      clients.push_back({.id = std::string(descriptor) + " " + plain,
                         .address = plain,
                         .is_asker = line == "conn_parse_cmd"});
    }
  }
  return clients;
}

std::string host_of_client(std::string_view address) {
  const auto parsed = placement::parse_host_and_port(address);
  return parsed && parsed->port != 0 ? parsed->host : std::string();
}

OtherClients ClientLedger::review(const ClientReport& report, const IgnoredClients& ignored) {
  std::vector<ListedClient> clients = report.clients;
  const auto earlier_excused = std::exchange(excused_, {});
  std::erase_if(clients, [](const ListedClient& client) { return client.is_peer; });
  remove_own_clients(report, clients);
  for (const ListedClient& client : report.clients) {
    if (client.is_peer) {
      excused_.insert(client.id);
    }
  }
  for (const ListedClient& client : clients) {
    if (is_ignored_client(client, ignored)) {
      excused_.insert(client.id);
    }
  }
  for (const std::string& id : excused_) {
    excused_count_ += earlier_excused.contains(id) ? 0 : 1;
  }
  std::erase_if(clients, [this](const auto& client) { return excused_.contains(client.id); });

  const bool has_surplus = has_new_surplus(report) && !ignored.has_short_lived;
  OtherClients found{.has_short_lived = has_surplus,
                     .is_certain = has_surplus,
                     .is_clear = clients.empty() && !has_surplus};
  const auto earlier = std::exchange(strangers_, {});
  for (const ListedClient& client : clients) {
    const auto known = earlier.find(client.id);
    const bool is_new = known == earlier.end();
    const base::SteadyTime since = strangers_[client.id] = is_new ? report.at : known->second;
    // Without a surplus, a connection that is listed once may be a brief one of this process.
    if (!is_new || has_surplus) {
      found.addresses.push_back(client.address);
    }
    found.has_short_lived = found.has_short_lived && !is_new;
    found.is_certain = found.is_certain || report.at - since >= kServerLagMax;
  }
  return found;
}

/// The true surplus lies between two bounds, because the server may not have counted the most
/// recent connections yet. It falls if a connection of this process fails, or the server restarts.
bool ClientLedger::has_new_surplus(const ClientReport& report) {
  if (explained_.empty()) {
    explained_.push_back({});
  }
  explained_.push_back({.at = report.at, .count = report.own_connects + excused_count_});
  while (explained_.size() > 2 && report.at - explained_[1].at >= kServerLagMax) {
    explained_.pop_front();
  }
  const auto least = static_cast<std::int64_t>(report.accepted - explained_.back().count);
  const auto most = static_cast<std::int64_t>(report.accepted - explained_.front().count);
  const bool has_grown = surplus_ && least > *surplus_;
  surplus_ = has_grown ? most : std::min(surplus_.value_or(most), most);
  return has_grown;
}

}  // namespace kvferry::cli
