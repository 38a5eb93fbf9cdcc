#include "proxy/topology/dns_servers.h"

#include <algorithm>
#include <cctype>
#include <limits>
#include <numeric>
#include <string>
#include <tuple>
#include <utility>

#include "proxy/placement/address_pattern.h"
#include "proxy/placement/server_label.h"
#include "proxy/topology/node_rules.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::topology {
namespace {

constexpr std::string_view kAddressesPrefix = "dns+";
constexpr std::string_view kServicesPrefix = "dnssrv+";

placement::ServerOptions discovered_server(const placement::ServerOptions& entry, std::string host,
                                           std::uint16_t port) {
  placement::ServerOptions server;
  server.host = std::move(host);
  server.port = port;
  server.weight = entry.weight;
  server.zone = entry.zone;
  server.label = address_label(server.host, port);
  // Keys are placed as in a fixed list of the same servers.
  server.point_label = placement::point_label_of(server);
  return server;
}

DnsServers sorted_servers(const placement::ServerOptions& entry,
                          std::vector<placement::ServerOptions> servers) {
  std::ranges::sort(servers, {}, [](const placement::ServerOptions& server) {
    return std::tie(server.label, server.weight);
  });
  const auto repeated = std::ranges::unique(servers, {}, &placement::ServerOptions::label);
  servers.erase(repeated.begin(), repeated.end());
  if (servers.empty()) {
    return bad_answer(excerpt(entry.host) + " has no usable record");
  }
  if (servers.size() > kDnsServersMax) {
    return bad_answer(excerpt(entry.host) + " has more than " + std::to_string(kDnsServersMax) +
                      " records");
  }
  return servers;
}

/// Some name servers fail every AAAA query, so IPv6 counts only once it has yielded a server.
bool needs_family(int family, std::span<const placement::ServerOptions> known) {
  if (known.empty()) {
    return family == AF_INET;
  }
  return std::ranges::any_of(known, [family](const placement::ServerOptions& server) {
    return family == (server.host.find(':') == std::string::npos ? AF_INET : AF_INET6);
  });
}

}  // namespace

std::string origin_of(const placement::ServerOptions& entry) {
  const bool is_service = entry.discovery == placement::Discovery::Services;
  return std::string(is_service ? kServicesPrefix : kAddressesPrefix) +
         address_label(entry.host, entry.port);
}

std::string address_name_of(std::string_view origin) {
  if (!origin.starts_with(kAddressesPrefix)) {
    return {};
  }
  const auto parsed = placement::parse_host_and_port(origin.substr(kAddressesPrefix.size()));
  return parsed ? parsed->host : std::string();
}

DnsServers servers_of_addresses(const placement::ServerOptions& entry,
                                const net::Resolution& answer,
                                std::span<const placement::ServerOptions> known) {
  if (needs_family(answer.failed_family, known)) {
    return base::Error(base::ErrorCode::Refused,
                       "the query for the " +
                           std::string(answer.failed_family == AF_INET ? "A" : "AAAA") +
                           " records of " + excerpt(entry.host) + " failed");
  }
  std::vector<placement::ServerOptions> servers;
  for (const net::Address& address : answer.addresses) {
    if (auto parsed = placement::parse_host_and_port(address.to_string())) {
      servers.push_back(discovered_server(entry, std::move(parsed->host), parsed->port));
    }
  }
  return sorted_servers(entry, std::move(servers));
}

DnsServers servers_of_services(const placement::ServerOptions& entry,
                               const net::SrvAnswer& answer) {
  std::vector<net::SrvRecord> records = answer.records;
  // The target "." says that there is no such service.
  std::erase_if(records, [](const net::SrvRecord& record) {
    return record.port == 0 || record.target == "." || !placement::is_valid_host(record.target);
  });
  std::uint16_t priority = std::numeric_limits<std::uint16_t>::max();
  for (const net::SrvRecord& record : records) {
    priority = std::min(priority, record.priority);
  }
  std::erase_if(records, [&](const net::SrvRecord& record) { return record.priority != priority; });
  std::uint32_t divisor = 0;
  std::uint32_t heaviest = 1;
  for (net::SrvRecord& record : records) {
    record.weight = std::max<std::uint16_t>(record.weight, 1);
    divisor = std::gcd<std::uint32_t, std::uint32_t>(divisor, record.weight);
    heaviest = std::max<std::uint32_t>(heaviest, record.weight);
  }
  divisor = std::max(divisor, (heaviest + kSrvWeightMax - 1) / kSrvWeightMax);
  std::vector<placement::ServerOptions> servers;
  servers.reserve(records.size());
  for (net::SrvRecord& record : records) {
    // Name servers may vary the case of a name from one answer to the next.
    std::ranges::transform(record.target, record.target.begin(), [](unsigned char byte) {
      return static_cast<char>(std::tolower(byte));
    });
    const std::uint64_t weight =
        std::uint64_t{entry.weight} * std::max(record.weight / divisor, 1U);
    placement::ServerOptions& server =
        servers.emplace_back(discovered_server(entry, std::move(record.target), record.port));
    server.discovery = placement::Discovery::Services;
    server.weight = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(weight, std::numeric_limits<std::int32_t>::max()));
  }
  return sorted_servers(entry, std::move(servers));
}

}  // namespace kvferry::topology
