#include "ring/discovery/seed_overlay.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

namespace kvferry::ring {

std::vector<Seed> subtract(std::span<const Seed> seeds, std::span<const Seed> others) {
  std::set<std::pair<std::string_view, std::uint16_t>> addresses;
  std::set<std::tuple<std::string_view, std::string_view, Token>> tokens;
  for (const Seed& other : others) {
    addresses.emplace(other.host, other.port);
    for (const Token& token : other.tokens) {
      tokens.emplace(other.datacenter, other.rack, token);
    }
  }
  std::vector<Seed> left;
  for (Seed seed : seeds) {
    std::erase_if(seed.tokens, [&](const Token& token) {
      return tokens.contains({seed.datacenter, seed.rack, token});
    });
    if (!seed.tokens.empty() && !addresses.contains({seed.host, seed.port})) {
      left.push_back(std::move(seed));
    }
  }
  return left;
}

std::vector<Seed> overlay(std::span<const Seed> upper, std::span<const Seed> lower) {
  const auto identity = [](const Seed& seed) {
    return std::tie(seed.datacenter, seed.rack, seed.host, seed.port);
  };
  std::vector<Seed> all = subtract(lower, upper);
  all.insert(all.end(), upper.begin(), upper.end());
  std::ranges::sort(all, {}, identity);
  std::vector<Seed> nodes;
  for (Seed& seed : all) {
    if (nodes.empty() || identity(nodes.back()) != identity(seed)) {
      nodes.push_back(std::move(seed));
    } else {
      std::vector<Token>& tokens = nodes.back().tokens;
      tokens.insert(tokens.end(), seed.tokens.begin(), seed.tokens.end());
    }
  }
  for (Seed& node : nodes) {
    std::ranges::sort(node.tokens);
  }
  return nodes;
}

}  // namespace kvferry::ring
