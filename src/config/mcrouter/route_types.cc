#include "config/mcrouter/route_types.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "config/keys/key_table.h"
#include "config/mcrouter/failover_routes.h"
#include "config/mcrouter/hash_routes.h"
#include "core/base/instant.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {
namespace {

const Node* lower_group(Handles& handles, Fields& route, std::string_view kind) {
  Translation& out = handles.out();
  const Node& at = route.node();
  const Nodes children = handles.children(route);
  if (children.empty()) {
    return out.route(at, "null");
  }
  if (children.size() == 1 && kind != "allasync") {
    return children.front();
  }
  return out.route(at, kind,
                   {{"children", out.list(at, children)},
                    {"ttl", kind == "random" ? nullptr : out.number(at, 0)},
                    {"reply", kind == "allsync" ? out.text(at, "worst") : nullptr}});
}

const Node* lower_error(Handles& handles, Fields& route) {
  const Node& at = route.node();
  const std::string_view response = at.is_mapping() ? route.text("response") : at.text;
  return handles.out().error_route(at, response.empty() ? "refused by ErrorRoute" : response);
}

const Node* lower_operation_selector(Handles& handles, Fields& route) {
  constexpr std::string_view kOperations =
      "get gets gat gats set add replace append prepend cas delete incr decr touch";
  // mcrouter has no meta commands. Each follows its classic counterpart, to reach the same items.
  constexpr std::array<std::array<std::string_view, 2>, 5> kMetaCommands{
      {{"get", "mg"}, {"get", "me"}, {"set", "ms"}, {"delete", "md"}, {"incr", "ma"}}};
  Translation& out = handles.out();
  const Node* const fallback = route.find("default_policy");
  Members commands{{"all", fallback == nullptr
                               ? out.error_route(route.node(), "no route for this request")
                               : handles.lower(*fallback)}};
  const Node* const policies = fallback == nullptr
                                   ? route.require("operation_policies", JsonType::Object)
                                   : route.find("operation_policies", JsonType::Object);
  if (policies == nullptr) {
    return commands.front().second;
  }
  for (const Node::Entry& policy : sorted_entries(*policies)) {
    const std::string& operation = policy.key->text;
    const Node* const child = handles.lower(*policy.value);
    if (!is_among(operation, kOperations)) {
      out.warn(
          *policy.key,
          fmt::format("the policy for {} has no effect, because kvferry routes no such command",
                      cite(operation)),
          spelling_hint(operation, base::split_words(kOperations)));
      continue;
    }
    commands.emplace_back(operation, child);
    for (const auto& [classic, meta] : kMetaCommands) {
      commands.emplace_back(meta, classic == operation ? child : nullptr);
    }
  }
  return out.by_command(route.node(), std::move(commands));
}

const Node* lower_prefix_selector(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  Members map;
  const Node* fallback = nullptr;
  if (const Node* const policies = route.find("policies", JsonType::Object)) {
    for (const Node::Entry& policy : sorted_entries(*policies)) {
      const Node* const child = handles.lower(*policy.value);
      if (policy.key->text.empty()) {
        fallback = child;
      } else {
        map.emplace_back(policy.key->text, child);
      }
    }
  }
  if (fallback == nullptr && (map.empty() || route.find("wildcard") != nullptr)) {
    fallback = handles.child(route, "wildcard");
  }
  return map.empty()
             ? fallback
             : out.route(
                   at, "prefixes",
                   {{"map", out.mapping(at, map)},
                    {"default", fallback},
                    {"skip_routing_prefix",
                     handles.pools().gets_routing_prefixes() ? out.text(at, "true") : nullptr}});
}

const Node* lower_warm_up(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  return out.route(
      at, "warmup",
      {{"cold", handles.child(route, "cold")},
       {"warm", handles.child(route, "warm")},
       {"ttl", out.number(at, route.integer("exptime", 0, base::kRelativeSecondsMax).value_or(0))},
       {"invalidate", out.text(at, "false")}});
}

/// Returns the seconds in the member `name`, or null for mcrouter's "no limit", which YAML lacks.
const Node* lower_copy_lifetime(Translation& out, Fields& route, std::string_view name,
                                std::string_view yaml_key) {
  const std::int64_t seconds = route.integer(name, 0, base::kRelativeSecondsMax).value_or(0);
  if (seconds != 0) {
    return out.number(route.node(), seconds);
  }
  const Node* const given = route.find(name);
  out.warn(given != nullptr ? *given : route.node(),
           fmt::format("without a positive '{}', 'l1' can hide a change in 'l2' for ever; a YAML "
                       "file needs these seconds as '{}' of 'levels'",
                       name, yaml_key));
  return nullptr;
}

const Node* lower_two_levels(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  route.require("upgradingL1Exptime");
  Members arguments{{"l1", handles.child(route, "l1")},
                    {"l2", handles.child(route, "l2")},
                    {"ttl", lower_copy_lifetime(out, route, "upgradingL1Exptime", "ttl")},
                    {"invalidate", out.text(at, "false")}};
  // mcrouter caches misses only if it has a period.
  if (const std::int64_t period =
          route.integer("ncacheUpdatePeriod", 0, config::kInt32Max).value_or(0);
      period != 0) {
    arguments.emplace_back("miss_refresh", out.number(at, period));
    arguments.emplace_back("miss_ttl",
                           lower_copy_lifetime(out, route, "ncacheExptime", "miss_ttl"));
  }
  return out.route(at, "levels", arguments);
}

const Node* lower_migrate(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  return out.route(
      at, "migrate",
      {{"from", handles.child(route, "from")},
       {"to", handles.child(route, "to")},
       {"start", route.require("start_time", JsonType::Integer)},
       {"interval",
        out.number(at, route.integer("interval", 0, config::kInt32Max).value_or(3600), "s")}});
}

const Node* lower_modify_exptime(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  const Node* const action = route.find("action", JsonType::String);
  if (action != nullptr && !is_among(action->text, "set min")) {
    out.fail(*action, "E-enum", "'action' must be set or min, found " + cite(action->text));
  }
  const bool is_limit = action != nullptr && action->text == "min";
  route.require("exptime");
  const std::int64_t ttl =
      route.integer("exptime", -config::kInt32Max, config::kInt32Max).value_or(0);
  const Node* const target = handles.child(route, "target");
  if (is_limit && ttl == 0) {
    return target;  // 0 means that items never expire.
  }
  return out.route(at, "ttl",
                   {{"child", target},
                    {"ttl", out.number(at, std::max<std::int64_t>(ttl, -1))},
                    {"mode", out.text(at, is_limit && ttl > 0 ? "max" : "set")}});
}

const Node* lower_modify_key(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  const Node* prefix = route.find("set_routing_prefix", JsonType::String);
  if (prefix != nullptr && !prefix->text.empty()) {
    prefix = out.text(*prefix, read_routing_prefix(out, *prefix));
  }
  if (prefix == nullptr && handles.pools().gets_routing_prefixes()) {
    prefix = out.text(at, "keep");
  }
  const Node* const to = out.text(at, route.text("ensure_key_prefix"));
  const Node* const from = route.find("replace_key_prefix", JsonType::String);
  return out.route(
      at, "rename",
      {{"child", handles.child(route, "target")},
       {"from", from == nullptr ? to : from},
       {"to", to},
       {"otherwise", out.text(at, route.flag("modify_inplace") ? "overwrite" : "prepend")},
       {"suffix", out.text_if_any(at, route.text("set_key_suffix"))},
       {"routing_prefix", prefix}});
}

constexpr RouteType kRouteTypes[] = {
    {"AllAsyncRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "allasync"); }},
    {"AllFastestRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "allfastest"); }},
    {"AllInitialRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "allfirst"); }},
    {"AllMajorityRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "allmajority"); }},
    {"AllSyncRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "allsync"); }},
    {"ErrorRoute", lower_error},
    {"FailoverRoute", lower_failover},
    {"FailoverWithExptimeRoute", lower_failover_with_exptime},
    {"HashRoute", lower_hash_route},
    {"L1L2CacheRoute", lower_two_levels},
    {"LatestRoute", lower_latest},
    {"MigrateRoute", lower_migrate},
    {"MissFailoverRoute", lower_miss_failover},
    {"ModifyExptimeRoute", lower_modify_exptime},
    {"ModifyKeyRoute", lower_modify_key},
    {"NullRoute",
     [](Handles& handles, Fields& route) { return handles.out().route(route.node(), "null"); }},
    {"OperationSelectorRoute", lower_operation_selector},
    {"PoolRoute", lower_pool_route},
    {"PrefixPolicyRoute", lower_operation_selector},  // The older name.
    {"PrefixSelectorRoute", lower_prefix_selector},
    {"RandomRoute",
     [](Handles& handles, Fields& route) { return lower_group(handles, route, "random"); }},
    {"WarmUpRoute", lower_warm_up},
};

}  // namespace

std::span<const RouteType> route_types() {
  return kRouteTypes;
}

}  // namespace kvferry::mcrouter
