// DNS responses with SRV records: the servers are distinct and sorted, and have usable addresses
// and weights.
#include "core/net/srv_answer.h"

#include <string>

#include "fuzz/fuzz_support.h"
#include "proxy/placement/address_pattern.h"
#include "proxy/topology/dns_servers.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::fuzz::require;
  const auto answer = kvferry::net::parse_srv_answer({data, size});
  if (!answer) {
    return 0;
  }
  require(!answer->records.empty() && answer->ttl.count() >= 0);
  const auto servers = kvferry::topology::servers_of_services({}, *answer);
  if (!servers) {
    return 0;
  }
  std::string previous;
  for (const kvferry::placement::ServerOptions& server : *servers) {
    require(kvferry::placement::is_valid_host(server.host) && server.port != 0);
    require(server.weight >= 1 && server.weight <= kvferry::topology::kSrvWeightMax);
    require(previous < server.label);
    previous = server.label;
  }
  return 0;
}
