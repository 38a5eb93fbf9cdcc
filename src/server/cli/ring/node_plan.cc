#include "server/cli/ring/node_plan.h"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "ring/gossip/node_config.h"
#include "ring/gossip/seeds.h"
#include "server/cli/ring/rack_shares.h"

namespace kvferry::cli {
namespace {

constexpr std::uint16_t kDefaultPeerPort = 8101;

base::Error planned_node_error(std::string_view text, std::string_view problem) {
  return {base::ErrorCode::InvalidInput, fmt::format("node '{}': {}", text, problem)};
}

bool is_same_rack(const ring::RingNode& left, const ring::RingNode& right) {
  return left.datacenter == right.datacenter && left.rack == right.rack;
}

/// Gives tokens to each node that has none in the rack of `member`. Racks with the same history get
/// the same tokens, which keeps the number of ranges low.
void fill_rack(const ring::RingNode& member, std::vector<ring::RingNode>& nodes, ring::KeyHash hash,
               Growth growth) {
  RackShares shares(hash);
  std::vector<ring::RingNode*> waiting;
  for (ring::RingNode& node : nodes) {
    if (!is_same_rack(node, member)) {
      continue;
    }
    if (node.tokens.empty()) {
      waiting.push_back(&node);
    } else {
      shares.add_owner(node.tokens);
    }
  }
  std::vector<RackShares::Tokens> tokens;
  if (shares.is_empty()) {
    tokens = shares.divide_equally(waiting.size());
  } else {
    tokens = growth == Growth::OneToken ? shares.halve_widest(waiting.size())
                                        : shares.take_evenly(waiting.size());
  }
  for (std::size_t at = 0; at < waiting.size(); ++at) {
    waiting[at]->tokens = std::move(tokens[at]);
  }
}

}  // namespace

base::Result<ring::RingNode> parse_planned_node(std::string_view text) {
  if (const std::optional<base::Lookalike> lookalike = base::find_lookalike(text)) {
    return planned_node_error(text, fmt::format("it has {}; type it again", lookalike->name));
  }
  const std::string_view host =
      text.substr(0, text.find(':', text.starts_with('[') ? text.find(']') : 0));
  const std::string_view rest = text.substr(host.size());
  const auto fields = std::ranges::count(rest, ':');
  const bool has_tokens = fields > 3;
  std::string seed_text(text);
  if (fields == 2) {
    // "host:8101:a" lacks its datacenter, and must not become the rack "8101".
    if (std::string_view names = rest.substr(1); base::to_number(base::take_until(names, ":"))) {
      return planned_node_error(text,
                                "the number may be a port or a rack; write "
                                "HOST:PORT:RACK:DATACENTER, such as 10.0.1.2:8101:a:dc1");
    }
    seed_text = fmt::format("{}:{}{}", host, kDefaultPeerPort, rest);
  }
  const base::Result<ring::Seed> seed = ring::parse_seed(has_tokens ? seed_text : seed_text + ":0");
  if (!seed || fields < 2) {
    return has_tokens && rest.find("::") == std::string_view::npos
               ? seed.error()
               : planned_node_error(text,
                                    "write HOST[:PORT]:RACK:DATACENTER without spaces, such as "
                                    "10.0.1.2:a:dc1 or [fd00::2]:8101:a:dc1");
  }
  ring::RingNode node = ring::node_of(*seed);
  if (!has_tokens) {
    node.tokens.clear();
  }
  return node;
}

std::string token_list(const ring::RingNode& node) {
  std::string text;
  for (const ring::Token& token : node.tokens) {
    text += fmt::format("{}{}", text.empty() ? "" : ",", token.magnitude);
  }
  return text;
}

std::string seed_line(const ring::RingNode& node) {
  return fmt::format("{}:{}:{}:{}", node.name, node.rack, node.datacenter, token_list(node));
}

base::Result<std::vector<ring::RingNode>> plan_nodes(std::vector<ring::RingNode> nodes,
                                                     std::span<const std::string> removed,
                                                     std::span<const std::string> added,
                                                     ring::KeyHash hash, Growth growth) {
  std::vector<ring::RingNode> vacant;
  for (const std::string& name : removed) {
    const auto is_named = [&](const ring::RingNode& node) {
      return node.name == name || node.name.substr(0, node.name.rfind(':')) == name;
    };
    if (std::ranges::count_if(nodes, is_named) != 1) {
      return base::Error(
          base::ErrorCode::NotFound,
          fmt::format("no node '{}' to remove; name a node by its peer address, host:port", name));
    }
    const auto node = std::ranges::find_if(nodes, is_named);
    vacant.push_back(*node);
    nodes.erase(node);
  }
  for (const std::string& text : added) {
    base::Result<ring::RingNode> node = parse_planned_node(text);
    if (!node) {
      return node.error();
    }
    if (node->tokens.empty() && std::ranges::count(nodes, node->name, &ring::RingNode::name) != 0) {
      return planned_node_error(text,
                                "the ring has this address already; give each node a host of its "
                                "own, or 127.0.0.1, 127.0.0.2 and so on for a trial");
    }
    const auto replaced = std::ranges::find_if(vacant, [&](const ring::RingNode& old) {
      return is_same_rack(old, *node) && (node->tokens.empty() || node->tokens == old.tokens);
    });
    if (replaced != vacant.end()) {
      node->tokens = replaced->tokens;
      vacant.erase(replaced);
    }
    nodes.push_back(std::move(*node));
  }
  for (const ring::RingNode& node : nodes) {
    if (node.tokens.empty()) {
      fill_rack(node, nodes, hash, growth);
    }
  }
  return nodes;
}

}  // namespace kvferry::cli
