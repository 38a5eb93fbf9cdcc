// Answers of seed providers: whatever etcd or a list of seeds says, no token has two nodes.
#include <set>
#include <string_view>
#include <tuple>

#include "fuzz/fuzz_support.h"
#include "ring/discovery/claims.h"
#include "ring/discovery/seed_overlay.h"

namespace {

namespace ring = kvferry::ring;

void require_single_owners(const std::vector<ring::Seed>& listed, const ring::Seed& known) {
  std::set<std::tuple<std::string, std::string, ring::Token>> taken;
  for (const ring::Seed& seed : ring::overlay(listed, {&known, 1})) {
    for (const ring::Token token : seed.tokens) {
      kvferry::fuzz::require(taken.emplace(seed.datacenter, seed.rack, token).second);
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const ring::Seed self = ring::parse_seed("a:1:r:d:1").value();
  if (const auto seeds = ring::parse_seed_file(text)) {
    require_single_owners(*seeds, self);
  }
  ring::Claims claims("/", self, {});
  if (const auto reply = ring::etcd::parse_reply(text); reply && claims.apply(reply->entries, {})) {
    require_single_owners(claims.seeds(), self);
    kvferry::fuzz::require(!claims.next_transaction(1, false) || claims.rival().empty());
  }
  return 0;
}
