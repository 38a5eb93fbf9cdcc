#include "config/mcrouter/hash_routes.h"

#include <algorithm>
#include <fmt/format.h>

#include "config/mcrouter/failover_routes.h"
#include "core/base/number_text.h"

namespace kvferry::mcrouter {
namespace {

/// What a route says about its placement.
struct HashRequest {
  Fields& fields;
  const Node* function = nullptr;         // Null for the default.
  const Node* default_weights = nullptr;  // Those of the pool, which make WeightedCh3 the default.

  bool is_latest() const { return function != nullptr && function->text == "Latest"; }
};

HashChoice choose_hash(Translation& out, const HashRequest& request, std::size_t count) {
  Fields& fields = request.fields;
  HashChoice hash;
  hash.salt = fields.text("salt").empty() ? nullptr : fields.find("salt");
  std::string_view name = request.default_weights == nullptr ? "Ch3" : "WeightedCh3";
  if (request.function != nullptr) {
    name = request.function->text;
    if (!is_among(name, "Ch3 WeightedCh3 Crc32")) {
      out.refuse(*request.function, "the hash function " + cite(name),
                 "it has Ch3, WeightedCh3, Crc32 and Latest");
    }
  }
  if (name == "Crc32") {
    hash.distribution = "mcrouter_crc32";
  } else if (name == "WeightedCh3") {
    const bool inherits = request.default_weights != nullptr && fields.find("weights") == nullptr;
    const Node* const weights =
        inherits ? request.default_weights : fields.require("weights", JsonType::Array);
    hash.weights = weights == nullptr ? nullptr : lower_weights(out, *weights, count);
  }
  return hash;
}

const Node* hash_over(Handles& handles, const Node& at, const HashChoice& hash,
                      const Nodes& children) {
  Translation& out = handles.out();
  if (std::ranges::count(children, children.front()) == std::ssize(children)) {
    return children.front();
  }
  return out.route(at, "hash",
                   {{"children", out.list(at, children)},
                    {"distribution", out.text(at, hash.distribution)},
                    {"hash_salt", hash.salt},
                    {"hash_routing_prefix",
                     handles.pools().gets_routing_prefixes() ? nullptr : out.text(at, "true")},
                    {"weights", hash.weights}});
}

const Node* route_without_servers(Translation& out, const Node& at, bool is_null) {
  return is_null ? out.route(at, "null") : out.error_route(at, "this route has no servers");
}

/// Returns one route for each server of `pool`, valid for the keys that `hash` places on that
/// server. Where possible, they are all the same native pool, which repeats the placement.
Nodes routes_by_server(Handles& handles, const Pool& pool, const HashChoice& hash,
                       bool logs_deletes) {
  if (std::ranges::any_of(pool.servers, &Node::is_mapping)) {
    return handles.servers_of(pool);
  }
  return Nodes(pool.servers.size(), handles.pools().route_to_all(pool, hash, logs_deletes));
}

/// Returns whether `json` is an array of two numbers in rising order, and reads them.
template <typename Number>
bool read_range(const Node* json, Number& first, Number& second) {
  return json != nullptr && json->items.size() == 2 &&
         base::read_number(json->items[0]->text, first) &&
         base::read_number(json->items[1]->text, second) && first <= second;
}

struct Shadow {
  std::size_t first = 0;  // The shadow applies to the children in [first, end).
  std::size_t end = 0;
  Members arguments{};  // The arguments of `split`, without its first child.
};

/// Reads one shadow. A malformed one is only a warning, because mcrouter starts without it.
Shadow read_shadow(Handles& handles, Fields& fields, std::size_t count) {
  Translation& out = handles.out();
  const auto skip = [&](std::string_view need) {
    out.warn(fields.node(), fmt::format("this shadow gets no requests, because it needs {}", need));
    return Shadow();
  };
  const Node* const target = fields.find("target");
  if (target == nullptr || handles.is_unknown_name(*target)) {
    return skip("a route or a named handle as its 'target'");
  }
  Shadow shadow{.end = count, .arguments = {{"child_b", handles.lower(*target)}}};
  if (const Node* const keys = fields.find("keys_to_shadow");
      keys != nullptr && !keys->items.empty()) {
    if (!std::ranges::all_of(keys->items, &Node::is_scalar)) {
      return skip("strings in 'keys_to_shadow'");
    }
    shadow.arguments.emplace_back("keys", out.list(*keys, keys->items));
  } else {
    if (!read_range(fields.find("index_range"), shadow.first, shadow.end)) {
      return skip("two rising indexes in 'index_range'");
    }
    const Node* const range = fields.find("key_fraction_range");
    if (double from = 0, to = 0; !read_range(range, from, to) || from < 0 || to > 1) {
      return skip("two rising numbers from 0 to 1 in 'key_fraction_range'");
    }
    shadow.end = std::min(shadow.end, count);
    shadow.arguments.emplace_back("key_range", out.list(*range, range->items));
  }
  fields.finish();
  return shadow;
}

}  // namespace

const Node* lower_weights(Translation& out, const Node& weights, std::size_t count) {
  if (weights.items.size() != count) {
    out.warn(weights, fmt::format("there are {} weights for {} servers; a missing one is 0.5, and "
                                  "a surplus one is unused",
                                  weights.items.size(), count));
  }
  Nodes items;
  for (std::size_t i = 0; i < count; ++i) {
    const double weight =
        i < weights.items.size() ? read_fraction(out, *weights.items[i], "a weight") : 0.5;
    items.push_back(out.text(weights, fmt::format("{}", weight)));
  }
  return out.list(weights, std::move(items));
}

Nodes add_shadows(Handles& handles, Fields& route, Nodes children) {
  Translation& out = handles.out();
  if (const Node* const policy = route.find("shadow_policy", JsonType::String);
      policy != nullptr && policy->text != "default") {
    out.refuse(*policy, "the shadow policy " + cite(policy->text));
  }
  const Node* const shadows = route.find("shadows", JsonType::Array);
  for (const Node* json : shadows == nullptr ? Nodes() : shadows->items) {
    Fields fields(out, *json, "a shadow");
    Shadow shadow = read_shadow(handles, fields, children.size());
    out.spend(*json, 1 + json->entries.size());
    const Node*& mirrored = shadow.arguments.emplace_back("child_a", nullptr).second;
    const Node* split = nullptr;
    for (std::size_t i = shadow.first; i < shadow.end && !out.is_stopped(); ++i) {
      if (std::exchange(mirrored, children[i]) != children[i]) {
        split = out.route(*json, "split", shadow.arguments);
      }
      children[i] = split;
    }
  }
  return children;
}

const Node* lower_pool_route(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  const Node* const name = at.is_mapping() ? route.require("pool") : &at;
  const Node* const given = route.find("hash");
  const bool logs_deletes = route.find("asynclog") == nullptr || route.flag("asynclog");
  const Pool* const pool = name == nullptr ? nullptr : handles.pools().find(*name);
  if (pool == nullptr) {
    return &at;
  }
  if (pool->servers.empty()) {
    out.warn(*pool->at, fmt::format("pool {} has no servers", cite(pool->name)));
    return route_without_servers(out, at, pool->is_null_if_empty);
  }
  Fields fields(out, given == nullptr ? *out.mapping(at, {}) : *given, "'hash'");
  const HashRequest request{
      .fields = fields,
      .function = fields.node().is_mapping() ? fields.find("hash_func", JsonType::String) : given,
      .default_weights = pool->weights};
  const Node* lowered = nullptr;
  if (request.is_latest()) {
    lowered = latest_of(out, fields, add_shadows(handles, route, handles.servers_of(*pool)),
                        pool->weights);
  } else {
    const HashChoice hash = choose_hash(out, request, pool->servers.size());
    lowered = hash_over(
        handles, at, hash,
        add_shadows(handles, route, routes_by_server(handles, *pool, hash, logs_deletes)));
  }
  fields.finish();
  return lowered;
}

const Node* lower_hash_route(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const HashRequest request{.fields = route, .function = route.find("hash_func", JsonType::String)};
  const bool is_null_if_empty =
      route.find("error_on_empty") != nullptr && !route.flag("error_on_empty");
  Nodes children = handles.children(route);
  if (children.empty()) {
    return route_without_servers(out, route.node(), is_null_if_empty);
  }
  if (request.is_latest()) {
    return latest_of(out, route, children, nullptr);
  }
  const HashChoice hash = choose_hash(out, request, children.size());
  // The servers of one pool stay together, so that a multi-key get stays batched.
  constexpr std::string_view kPoolForm = "Pool|";
  const Node* const json = route.node().is_mapping() ? route.find("children") : &route.node();
  if (json != nullptr && json->text.starts_with(kPoolForm) && !out.has_errors()) {
    const Pool* const pool =
        handles.pools().find(*out.text(*json, json->text.substr(kPoolForm.size())));
    if (pool != nullptr && pool->servers.size() == children.size()) {
      children = routes_by_server(handles, *pool, hash, true);
    }
  }
  return hash_over(handles, route.node(), hash, children);
}

}  // namespace kvferry::mcrouter
