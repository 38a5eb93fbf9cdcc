#include "proxy/placement/server_matcher.h"

#include <algorithm>

#include "core/base/check.h"

namespace kvferry::placement {

void ServerMatcher::add(std::string_view match) {
  KVF_CHECK(!match.empty());
  by_text_.emplace(match, count_);
  if (const auto pattern = AddressPattern::parse(match)) {
    by_pattern_.emplace(*pattern, count_);
    prefix_bits_.insert(pattern->prefix_bits());
  }
  ++count_;
}

std::optional<std::uint32_t> ServerMatcher::find(const ServerOptions& server) const {
  std::uint32_t first = count_;
  const auto look_up = [&first](const auto& positions, const auto& key) {
    if (const auto found = positions.find(key); found != positions.end()) {
      first = std::min(first, found->second);
    }
  };
  look_up(by_text_, server.name);
  look_up(by_text_, server.group);
  look_up(by_text_, server.host);
  std::string host = server.host;
  if (server.discovery == Discovery::Addresses) {
    const auto address = parse_host_and_port(server.label);
    host = address ? address->host : "";
  }
  for (const AddressPattern& pattern :
       AddressPattern::all_matching(host, server.port, prefix_bits_)) {
    look_up(by_pattern_, pattern);
  }
  return first == count_ ? std::nullopt : std::optional(first);
}

}  // namespace kvferry::placement
