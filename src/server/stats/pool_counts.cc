#include "server/stats/pool_counts.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>

namespace kvferry::stats {
namespace {

/// The keys of `command` that had `outcome` add to `count`. Without an outcome, all of them do.
struct PoolCountRule {
  local::StoreCount count;
  memcache::Command command;
  std::optional<backend::KeyOutcome> outcome{};
};

constexpr auto make_pool_count_rules() {
  using enum local::StoreCount;
  using enum backend::KeyOutcome;
  using C = memcache::Command;
  return std::to_array<PoolCountRule>({
      {CmdGet, C::Get},
      {CmdGet, C::Gets},
      {CmdGet, C::Mg},
      {GetHits, C::Get, Hit},
      {GetHits, C::Gets, Hit},
      {GetHits, C::Mg, Hit},
      {GetMisses, C::Get, Miss},
      {GetMisses, C::Gets, Miss},
      {GetMisses, C::Mg, Miss},
      {CmdSet, C::Set},
      {CmdSet, C::Add},
      {CmdSet, C::Replace},
      {CmdSet, C::Append},
      {CmdSet, C::Prepend},
      {CmdSet, C::Cas},
      {CmdSet, C::Ms},
      {CasHits, C::Cas, Hit},
      {CasMisses, C::Cas, Miss},
      {CasBadval, C::Cas, Refused},
      {CmdTouch, C::Touch},
      {CmdTouch, C::Gat},
      {CmdTouch, C::Gats},
      {TouchHits, C::Touch, Hit},
      {TouchHits, C::Gat, Hit},
      {TouchHits, C::Gats, Hit},
      {TouchMisses, C::Touch, Miss},
      {TouchMisses, C::Gat, Miss},
      {TouchMisses, C::Gats, Miss},
      {DeleteHits, C::Delete, Hit},
      {DeleteHits, C::Md, Hit},
      {DeleteMisses, C::Delete, Miss},
      {DeleteMisses, C::Md, Miss},
      {IncrHits, C::Incr, Hit},
      {IncrMisses, C::Incr, Miss},
      {DecrHits, C::Decr, Hit},
      {DecrMisses, C::Decr, Miss},
      {CmdMeta, C::Mg},
      {CmdMeta, C::Ms},
      {CmdMeta, C::Md},
      {CmdMeta, C::Ma},
      {CmdMeta, C::Me},
  });
}

constexpr auto kPoolCountRules = make_pool_count_rules();

}  // namespace

void add_pool_counts(const backend::KeyOutcomes& outcomes, local::StoreCommandTotals& totals) {
  using enum backend::KeyOutcome;
  for (const PoolCountRule& rule : kPoolCountRules) {
    for (const backend::KeyOutcome outcome : {Hit, Miss, Refused}) {
      if (rule.outcome.value_or(outcome) == outcome) {
        totals[static_cast<std::size_t>(rule.count)] += outcomes.get(rule.command, outcome);
      }
    }
  }
}

bool is_counted_for_pools(local::StoreCount count) {
  return std::ranges::find(kPoolCountRules, count, &PoolCountRule::count) != kPoolCountRules.end();
}

}  // namespace kvferry::stats
