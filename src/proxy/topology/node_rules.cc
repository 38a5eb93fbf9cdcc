#include "proxy/topology/node_rules.h"

#include <algorithm>
#include <utility>

#include "proxy/placement/server_label.h"
#include "proxy/topology/layout_servers.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::topology {

std::string address_label(std::string_view host, std::uint16_t port) {
  if (port == 0) {
    return std::string(host);
  }
  const bool is_ipv6 = host.find(':') != std::string_view::npos;
  return (is_ipv6 ? "[" + std::string(host) + "]" : std::string(host)) + ":" + std::to_string(port);
}

placement::ServerOptions unknown_primary(const std::string& name) {
  placement::ServerOptions server;
  server.label = name;
  return server;
}

std::vector<std::string> unmatched_zone_patterns(const backend::TopologyOptions& options,
                                                 const Layout& layout) {
  std::vector<std::string> unmatched;
  if (options.zones.empty()) {
    return unmatched;
  }
  const std::vector<placement::ServerOptions> servers = servers_of(layout);
  for (const backend::AddressRule& rule : options.zones) {
    const auto pattern = placement::AddressPattern::parse(rule.pattern);
    // A layout lacks the addresses from before a rewrite, so a server in the rule's zone counts as
    // a match.
    const auto matches = [&](const placement::ServerOptions& server) {
      return pattern->matches(server.host, server.port) ||
             (!options.rewrite.empty() && server.zone == rule.value);
    };
    if (pattern && std::ranges::none_of(servers, matches)) {
      unmatched.push_back(rule.pattern);
    }
  }
  return unmatched;
}

NodeRules::NodeRules(const backend::TopologyOptions& options)
    : rewrites_(parse_rules(options.rewrite)),
      zones_(parse_rules(options.zones)),
      allows_all_(options.allow_nodes.empty()) {
  for (const std::string& text : options.allow_nodes) {
    if (auto pattern = placement::AddressPattern::parse(text)) {
      allowed_.push_back(std::move(pattern).value());
    }
  }
}

std::vector<NodeRules::Rule> NodeRules::parse_rules(
    const std::vector<backend::AddressRule>& rules) {
  std::vector<Rule> parsed;
  for (const backend::AddressRule& rule : rules) {
    if (auto pattern = placement::AddressPattern::parse(rule.pattern)) {
      parsed.push_back({std::move(pattern).value(), rule.value});
    }
  }
  return parsed;
}

std::string NodeRules::value_for(const std::vector<Rule>& rules, std::string_view host,
                                 std::uint16_t port) {
  const auto rule = std::ranges::find_if(
      rules, [&](const Rule& candidate) { return candidate.pattern.matches(host, port); });
  return rule == rules.end() ? std::string() : rule->value;
}

base::Result<placement::ServerOptions> NodeRules::locate(std::string_view host,
                                                         std::uint16_t port) const {
  if (!placement::is_valid_host(host) || port == 0) {
    return bad_answer(excerpt(address_label(host, port)) + " is not a valid address");
  }
  placement::ServerOptions server;
  server.host = host;
  server.port = port;
  server.zone = value_for(zones_, host, port);
  if (const auto target = placement::parse_host_and_port(value_for(rewrites_, host, port))) {
    server.host = target->host;
    server.port = target->port == 0 ? port : target->port;
  }
  server.label = address_label(server.host, server.port);
  server.point_label = placement::point_label_of(server);
  if (!allows(server)) {
    return base::Error(base::ErrorCode::Refused, server.label + " is not in allow_nodes");
  }
  return with_zone(std::move(server));
}

bool NodeRules::allows(const placement::ServerOptions& server) const {
  return allows_all_ ||
         std::ranges::any_of(allowed_, [&](const placement::AddressPattern& pattern) {
           return pattern.matches(server.host, server.port);
         });
}

bool NodeRules::mentions(std::string_view host, std::uint16_t port) const {
  const auto matches = [&](const placement::AddressPattern& pattern) {
    return pattern.matches(host, port);
  };
  return std::ranges::any_of(allowed_, matches) ||
         std::ranges::any_of(rewrites_, matches, &Rule::pattern) ||
         std::ranges::any_of(zones_, matches, &Rule::pattern);
}

placement::ServerOptions NodeRules::with_zone(placement::ServerOptions server) const {
  if (server.zone.empty()) {
    server.zone = value_for(zones_, server.host, server.port);
  }
  return server;
}

}  // namespace kvferry::topology
