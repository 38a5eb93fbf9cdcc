// Every node that the command line accepts gets a token, and a seed with its rack and tokens.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "fuzz/fuzz_support.h"
#include "ring/gossip/seeds.h"
#include "server/cli/ring/node_plan.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::vector<std::string> added = {std::string(data, data + size), "other:a:dc1"};
  const auto nodes = kvferry::cli::plan_nodes({}, {}, added, kvferry::ring::KeyHash::Murmur);
  if (!nodes) {
    return 0;
  }
  for (const kvferry::ring::RingNode& node : *nodes) {
    const auto seed = kvferry::ring::parse_seed(kvferry::cli::seed_line(node));
    kvferry::fuzz::require(seed && seed->tokens == node.tokens && seed->rack == node.rack &&
                           seed->datacenter == node.datacenter);
  }
  return 0;
}
