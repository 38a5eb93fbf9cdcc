// Turns DNS answers into servers.
//
// The servers of an answer are sorted and free of duplicates, so that every proxy places keys
// alike, whatever the order of the records.
//
// Source:  RFC 2782.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "core/net/resolver.h"
#include "proxy/placement/server_options.h"

namespace kvferry::topology {

inline constexpr std::size_t kDnsServersMax = 1024;  // Of one name.
/// The weights of SRV records are scaled down to this.
inline constexpr std::uint32_t kSrvWeightMax = 100;

using DnsServers = base::Result<std::vector<placement::ServerOptions>>;

/// Returns the Shard::origin of the servers of a `dns+` or `dnssrv+` entry.
std::string origin_of(const placement::ServerOptions& entry);
/// Returns the host name in the origin of a `dns+` entry, and an empty text for any other origin.
std::string address_name_of(std::string_view origin);

/// Returns one server for each address, with the weight and the zone of `entry`. `known` has the
/// servers of the previous answer.
/// Errors: Refused if the query for an address family that is in use has failed, and InvalidInput.
DnsServers servers_of_addresses(const placement::ServerOptions& entry,
                                const net::Resolution& answer,
                                std::span<const placement::ServerOptions> known);

/// Returns one server for each target of the lowest priority. Weights are reduced to their lowest
/// terms, because some name servers divide 100 among the targets and so change all weights
/// whenever one is added. The servers have Discovery::Services, because their hosts are absolute
/// names.
DnsServers servers_of_services(const placement::ServerOptions& entry, const net::SrvAnswer& answer);

}  // namespace kvferry::topology
