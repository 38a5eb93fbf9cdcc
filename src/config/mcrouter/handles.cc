#include "config/mcrouter/handles.h"

#include <algorithm>
#include <fmt/format.h>

#include "config/mcrouter/hash_routes.h"
#include "config/mcrouter/route_types.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {

void Handles::declare(const Node& json) {
  if (!json.is_mapping() && check_type(out_, json, JsonType::Array, "'named_handles'")) {
    lower_list(json);
  }
  for (const Node::Entry& entry : json.entries) {
    named_.emplace(entry.key->text, Named{.json = entry.value});
  }
}

Nodes Handles::lower_list(const Node& json) {
  if (depth_ == config::kDepthMax) {
    out_.stop(json, fmt::format("the routes are nested deeper than {} levels", config::kDepthMax));
  }
  if (out_.is_stopped()) {
    return placeholder(json);
  }
  ++depth_;
  const Nodes routes = lower_any(json);
  --depth_;
  out_.spend(json, 1 + routes.size() + json.entries.size());
  return out_.is_stopped() ? placeholder(json) : routes;
}

Nodes Handles::lower_any(const Node& json) {
  if (json.is_sequence()) {
    Nodes routes;
    for (const Node* item : json.items) {
      std::ranges::copy(lower_list(*item), std::back_inserter(routes));
    }
    return routes;
  }
  if (json.is_mapping()) {
    const Node::Entry* const name = json.find("name");
    if (name == nullptr || !name->value->is_quoted) {
      return lower_object(json);
    }
    Named& named = named_.emplace(name->value->text, Named{.json = &json}).first->second;
    if (named.json != &json) {
      out_.warn(*name->value, fmt::format("the route {} of line {} takes the place of this one",
                                          cite(name->value->text), named.json->start.line));
    }
    return lower_named(*name->value, named);
  }
  if (!json.is_quoted) {
    out_.fail(json, "E-type", "a route must be a string or an object, found " + cite(json.text));
    return placeholder(json);
  }
  if (const auto named = named_.find(json.text); named != named_.end()) {
    return lower_named(json, named->second);
  }
  std::string_view argument = json.text;
  const std::string_view type = base::take_until(argument, "|");
  return json.text.empty() ? Nodes()
                           : lower_type(*out_.text(json, type), *out_.text(json, argument));
}

Nodes Handles::lower_named(const Node& name, Named& named) {
  if (!std::exchange(named.is_started, true)) {
    named.routes = named.json->is_mapping() ? lower_object(*named.json) : lower_list(*named.json);
  }
  if (!named.routes) {
    out_.fail(name, "E-range", fmt::format("the route {} contains itself", cite(name.text)));
  }
  return named.routes.value_or(placeholder(name));
}

Nodes Handles::lower_object(const Node& json) {
  const Node* const type = Fields(out_, json, "a route").require("type", JsonType::String);
  return type == nullptr ? placeholder(json) : lower_type(*type, json);
}

Nodes Handles::lower_type(const Node& type, const Node& arguments) {
  if (type.text == "Pool") {
    const Pool* const pool = pools_.find(arguments);
    return pool == nullptr ? placeholder(type) : servers_of(*pool);
  }
  const std::span<const RouteType> types = route_types();
  const auto known = std::ranges::find(types, type.text, &RouteType::name);
  const bool is_shadow = type.text == "ShadowRoute";
  if (known == types.end() && !is_shadow) {
    refuse_type(type, arguments.text.empty());
    return placeholder(type);
  }
  Fields fields(out_, arguments, type.text);
  fields.find("type");
  fields.find("name");
  Nodes routes =
      is_shadow ? add_shadows(*this, fields, children(fields)) : Nodes{known->lower(*this, fields)};
  fields.finish();
  return routes;
}

bool Handles::is_unknown_name(const Node& json) const {
  return json.is_scalar() && json.text.find('|') == std::string::npos &&
         !json.text.ends_with("Route") && !named_.contains(json.text);
}

void Handles::refuse_type(const Node& type, bool may_be_name) {
  std::vector<std::string_view> names;
  for (const RouteType& known : route_types()) {
    names.push_back(known.name);
  }
  for (const auto& [name, named] : named_) {
    names.push_back(name);
  }
  const std::string hint = spelling_hint(type.text, names);
  if (may_be_name && is_unknown_name(type)) {
    out_.fail(
        type, "E-missing", "there is no named handle " + cite(type.text),
        hint.empty() ? "define it before its use, or write \"PoolRoute|NAME\" for a pool" : hint);
  } else {
    out_.refuse(type, "the route " + cite(type.text),
                hint.empty() ? "docs/migrating.md lists the supported routes" : hint);
  }
  out_.spend(type, names.size());
}

const Node* Handles::lower(const Node& json) {
  const Nodes routes = lower_list(json);
  if (routes.size() == 1) {
    return routes.front();
  }
  out_.fail(json, "E-list", fmt::format("one route is needed here, found {}", routes.size()),
            R"("Pool|NAME" is the list of a pool's servers, and "PoolRoute|NAME" is one route)");
  return &json;
}

const Node* Handles::child(Fields& route, std::string_view key) {
  const Node* const json = route.require(key);
  return json == nullptr ? &route.node() : lower(*json);
}

Nodes Handles::children(Fields& route) {
  const Node* const json = route.node().is_mapping() ? route.find("children") : &route.node();
  Nodes routes = json == nullptr ? Nodes() : lower_list(*json);
  if (routes.empty()) {
    out_.warn(route.node(), "this route has no children, so its requests reach no server");
  }
  return routes;
}

Nodes Handles::servers_of(const Pool& pool) {
  Nodes routes;
  for (std::size_t index = 0; index < pool.servers.size(); ++index) {
    const Node& server = *pool.servers[index];
    routes.push_back(server.is_mapping() || out_.is_stopped() ? lower(server)
                                                              : pools_.route_to_one(pool, index));
  }
  out_.spend(*pool.at, routes.size());
  return routes;
}

}  // namespace kvferry::mcrouter
