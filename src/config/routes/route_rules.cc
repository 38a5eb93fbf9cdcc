#include "config/routes/route_rules.h"

#include <algorithm>
#include <fmt/format.h>

#include "config/advice/idle_keys.h"
#include "config/routes/route_arguments.h"
#include "core/base/number_text.h"
#include "proxy/route/keys/child_placement.h"
#include "proxy/route/keys/routing_prefix.h"
#include "proxy/route/tiers/tier_depth.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kKeepFlagsHint = "add 'flags: prefix' to the bridge";

/// Returns whether `test` is true for any bridge that is the first on a path from `spec`.
template <typename Test>
bool any_first_bridge(const route::RouteSpec& spec, const Test& test) {
  if (spec.kind == route::RouteKind::Bridge) {
    return test(spec);
  }
  return std::ranges::any_of(spec.children, [&test](const route::RouteSpec& child) {
    return any_first_bridge(child, test);
  });
}

bool has_bridge(const route::RouteSpec& spec) {
  return any_first_bridge(spec, [](const route::RouteSpec& /*bridge*/) { return true; });
}

bool drops_flags(const route::RouteSpec& spec) {
  return any_first_bridge(spec, [](const route::RouteSpec& bridge) { return !bridge.keeps_flags; });
}

bool has_bridge_below_bridge(const route::RouteSpec& spec) {
  return any_first_bridge(spec, [](const route::RouteSpec& bridge) {
    return std::ranges::any_of(bridge.children, has_bridge);
  });
}

class RouteRules {
 public:
  RouteRules(const RouteDraft& draft, Reader& reader)
      : draft_(draft), spec_(draft.spec), reader_(reader) {}

  void check_failover() {
    const bool is_sticky = spec_.failover.sticky != route::Sticky::Off;
    check_weights();
    require(!is_sticky || !spec_.failover.shuffles, "shuffle",
            "contradicts 'sticky'; remove one of them");
    warn_unless(is_sticky, "weights", "'sticky'");
    warn_unless(is_sticky, "salt", "'sticky'");
    warn_unless(spec_.failover.budget < 1, "budget_burst", "a 'budget' below 1");
    require_memcache(spec_.failover.deletes_until_found, "miss_deletes");
    require(!spec_.failover.has_same_data ||
                (!spec_.goes_on_after_miss && !spec_.failover.deletes_until_found),
            "same_data", "contradicts 'miss' and 'miss_deletes', because all children miss alike",
            "remove those arguments");
  }

  /// Checks a route that can leave two values of a key.
  void check_bound() {
    require(draft_.node->find("ttl") != nullptr, "ttl",
            fmt::format("is missing in '{}'", route_kind_word(spec_.kind)),
            "write the seconds for which a replaced value may still be read, such as ttl: 3600; "
            "no key that the route writes then lives longer, and ttl: 0 means no limit");
    require_memcache(spec_.returns_worst, "reply");
  }

  void check_hash() {
    check_weights();
    require(spec_.placement.distribution != placement::DistributionKind::Random, "distribution",
            "cannot be random here; use the route 'random'");
    const placement::DistributionKind distribution = spec_.placement.distribution;
    const bool is_mcrouter = placement::is_mcrouter_distribution(distribution);
    warn_unless(is_mcrouter, "hash_salt", "the distribution ch3 or mcrouter_crc32");
    warn_unless(is_mcrouter, "hash_routing_prefix", "the distribution ch3 or mcrouter_crc32");
    warn_unless(!is_mcrouter, "hash", "a distribution other than ch3 and mcrouter_crc32");
    warn_unless(distribution != placement::DistributionKind::McrouterCrc32 &&
                    distribution != placement::DistributionKind::RingMemcached,
                "weights", "a weighted distribution");
    if (const auto placed = route::place_children(spec_); !placed) {
      require(false, "children", "cannot be placed: " + placed.error().text());
    }
  }

  void check_ttl() {
    const bool is_limit = spec_.ttl_mode == route::TtlMode::Max;
    std::int64_t ttl = 0;
    require(spec_.ttl_mode == route::TtlMode::Strict || base::read_number(spec_.ttl_text, ttl),
            "ttl", "must be a plain decimal number");
    require(is_limit || !draft_.is_redis, "ttl",
            "needs 'mode: max' in entries with protocol: redis");
    require(!is_limit || ttl > 0 || (ttl < 0 && !draft_.is_redis), "ttl",
            "must be at least 1 with 'mode: max'");
    require(!draft_.is_redis || !has_bridge(spec_), "child",
            "leads to a bridge, and memcached has no command that only shortens a TTL",
            "put the ttl route below the bridge");
  }

  void check_chunks() {
    require(!drops_flags(spec_), "child",
            "leads to a bridge that cannot store the flag which marks a value in chunks",
            kKeepFlagsHint);
  }

  void check_levels() {
    check_fill("l1", "l2");
    if (!reader_.is_mcrouter()) {
      require(spec_.fill.ttl_max != 0, "ttl", "is missing in 'levels'", kLevelsTtlHint);
    }
    require(!spec_.fill.miss_ttl || spec_.children.empty() || !drops_flags(spec_.children.front()),
            "miss_ttl", "marks a miss with a flag, which the bridge in 'l1' cannot store",
            kKeepFlagsHint);
  }

  void check_rename() {
    require_memcache(spec_.rename.other_keys != route::OtherKeys::Keep, "otherwise");
    require_memcache(!spec_.rename.suffix.empty(), "suffix");
    require_memcache(spec_.knows_routing_prefix, "routing_prefix");
    const std::string& prefix = spec_.rename.routing_prefix;
    require(
        prefix.empty() || prefix == route::kKeepRoutingPrefix || route::is_routing_prefix(prefix),
        "routing_prefix", R"(must be "", keep, or of the form /region/cluster/)");
    require_key_text(spec_.rename.new_prefix, "to");
    require_key_text(spec_.rename.suffix, "suffix");
    require_key_text(prefix, "routing_prefix");
  }

  void check_regions() {
    const auto has_local = [this](const std::string& names) {
      return std::ranges::count(route::split_aliases(names), spec_.regions.local_prefix) != 0;
    };
    require(std::ranges::any_of(spec_.regions.routing_prefixes, has_local), "local",
            "must be one of the routing prefixes in 'children'");
  }

  void check_fill(std::string_view first_child, std::string_view second_child) {
    require(route::tier_depth(spec_) <= route::kTierDepthMax, second_child,
            fmt::format("is part of more than {} nested warmup and levels routes",
                        route::kTierDepthMax));
    require_memcache(spec_.fill.miss_ttl.has_value(), "miss_ttl");
    warn_unless(spec_.fill.miss_ttl.has_value(), "miss_refresh", "'miss_ttl'");
    require(!spec_.fill.invalidates || spec_.children.size() != 2 ||
                spec_.children[0] != spec_.children[1],
            second_child,
            "must differ from the other child, because the route has no effect otherwise");
    for (std::size_t i = 0; i < spec_.children.size() && !draft_.is_redis; ++i) {
      require(!has_bridge_below_bridge(spec_.children[i]), i == 0 ? first_child : second_child,
              "leads through two bridges, which cannot report the TTL of an item",
              "name the memcached pool without bridges");
    }
  }

 private:
  void check_weights() {
    require(
        draft_.node->find("weights") == nullptr || spec_.weights.size() == spec_.children.size(),
        "weights", "must have one number for each child");
  }

  void require(bool is_met, std::string_view key, std::string_view predicate,
               std::string_view hint = {}) {
    if (!is_met) {
      const Node::Entry* const entry = draft_.node->find(key);
      reader_.fail(entry != nullptr ? *entry->key : *draft_.node, "E-range", key,
                   fmt::format("'{}' {}", key, predicate), hint);
    }
  }

  void require_memcache(bool is_used, std::string_view key) {
    require(!is_used || !draft_.is_redis, key, "is for entries with protocol: memcache",
            "remove it");
  }

  void require_key_text(std::string_view text, std::string_view key) {
    const auto is_visible = [](unsigned char byte) { return byte > ' ' && byte != '\x7f'; };
    require(draft_.is_redis || std::ranges::all_of(text, is_visible), key,
            "becomes part of a memcached key, so it cannot have spaces or control characters");
  }

  void warn_unless(bool has_effect, std::string_view key, std::string_view needed) {
    if (const Node::Entry* const entry = has_effect ? nullptr : draft_.node->find(key)) {
      reader_.note(Severity::Warning, *entry->key, kIdleCode, key,
                   fmt::format("'{}' has no effect without {}", key, needed));
    }
  }

  const RouteDraft& draft_;
  const route::RouteSpec& spec_;
  Reader& reader_;
};

}  // namespace

void check_route_rules(const RouteDraft& draft, Reader& reader) {
  RouteRules rules(draft, reader);
  switch (draft.spec.kind) {
    case route::RouteKind::Failover:
      rules.check_failover();
      break;
    case route::RouteKind::Hash:
      rules.check_hash();
      break;
    case route::RouteKind::Ttl:
      rules.check_ttl();
      break;
    case route::RouteKind::Rename:
      rules.check_rename();
      break;
    case route::RouteKind::Regions:
      rules.check_regions();
      break;
    case route::RouteKind::AllSync:
    case route::RouteKind::AllFirst:
    case route::RouteKind::AllFastest:
    case route::RouteKind::AllMajority:
    case route::RouteKind::AllAsync:
      rules.check_bound();
      break;
    case route::RouteKind::WarmUp:
      rules.check_bound();
      rules.check_fill("cold", "warm");
      break;
    case route::RouteKind::Levels:
      rules.check_levels();
      break;
    case route::RouteKind::Chunks:
      rules.check_chunks();
      break;
    default:
      break;
  }
}

}  // namespace kvferry::config
