#include "config/mcrouter/failover_routes.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "config/keys/key_table.h"
#include "config/mcrouter/hash_routes.h"
#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {
namespace {

struct WordGroup {
  std::string_view name;
  std::string_view words;
};

constexpr std::string_view kGetCommands = "get gets gat gats mg me";
constexpr std::string_view kDeleteCommands = "delete md";
constexpr auto kCommandGroups = std::to_array<WordGroup>({
    {"gets", kGetCommands},
    {"updates", "set add replace append prepend cas ms"},
    {"deletes", kDeleteCommands},
});
/// The native classes of errors, with mcrouter's results that belong to each.
constexpr auto kErrorGroups = std::to_array<WordGroup>({
    {"reply", "remote_error busy try_again local_error"},
    {"timeout", "timeout deadline_exceeded"},
    {"connection", "tko connect_error connect_timeout shutdown"},
});

void add_commands(Members& commands, std::string_view names, const Node* route) {
  for (const std::string_view name : base::split_words(names)) {
    commands.emplace_back(name, route);
  }
}

/// Returns a `failover` route for the results in the JSON array `errors`.
const Node* failover_on(Translation& out, const Node& at, Members arguments, const Node& errors) {
  if (check_type(out, errors, JsonType::Array, "'failover_errors'")) {
    Nodes classes;
    for (const Node* error : errors.items) {
      const auto* const group = std::ranges::find_if(kErrorGroups, [error](const WordGroup& each) {
        return is_among(error->text, each.words);
      });
      if (group == kErrorGroups.end()) {
        out.refuse(*error, "failover after the result " + cite(error->text));
      } else {
        classes.push_back(out.text(*error, group->name));
      }
    }
    arguments.emplace_back("errors", out.list(errors, std::move(classes)));
  }
  return out.route(at, "failover", arguments);
}

void add_failover_limit(Translation& out, const Node& json, Members& arguments) {
  Fields limit(out, json, "'failover_limit'");
  double number = 0;
  if (const Node* const rate = limit.require("rate", JsonType::Number);
      rate != nullptr && base::read_number(rate->text, number)) {
    arguments.emplace_back("budget",
                           out.text(*rate, fmt::format("{}", std::clamp(number, 0.0, 1.0))));
  }
  if (const Node* const burst = limit.find("burst", JsonType::Number);
      burst != nullptr && base::read_number(burst->text, number)) {
    const auto whole =
        static_cast<std::int64_t>(std::clamp(number, 1.0, double{config::kInt32Max}));
    arguments.emplace_back("budget_burst", out.number(*burst, whole));
  }
  limit.finish();
}

/// Returns how many children the route's `failover_policy` lets a request try.
std::int64_t tries_of_policy(Translation& out, Fields& route) {
  const Node* const json = route.find("failover_policy", JsonType::Object);
  if (json == nullptr) {
    return config::kInt32Max;
  }
  Fields policy(out, *json, "'failover_policy'");
  const std::optional<std::int64_t> tries = policy.integer("max_tries", 1, config::kInt32Max);
  if (const Node* const type = policy.require("type", JsonType::String);
      type != nullptr && type->text != "InOrderPolicy") {
    out.refuse(*type, "the failover policy " + cite(type->text),
               "without 'failover_policy', children are tried in order");
  } else {
    policy.finish();
  }
  return tries.value_or(config::kInt32Max);
}

/// Adds the members that FailoverRoute, FailoverWithExptimeRoute and LatestRoute have in common.
const Node* failover_of(Translation& out, Fields& route, const Nodes& children,
                        Members arguments = {}, std::int64_t tries_max = config::kInt32Max) {
  const Node& at = route.node();
  const std::int64_t tries = std::min(tries_max, tries_of_policy(out, route));
  if (const Node* const limit = route.find("failover_limit", JsonType::Object)) {
    add_failover_limit(out, *limit, arguments);
  }
  const Node* const errors = route.find("failover_errors");
  if (children.size() <= 1) {
    return children.empty() ? out.route(at, "null") : children.front();
  }
  arguments.emplace_back("children", out.list(at, children));
  arguments.emplace_back("failover_count",
                         tries < std::ssize(children) ? out.number(at, tries) : nullptr);
  if (errors == nullptr) {
    return out.route(at, "failover", arguments);
  }
  Fields by_group(out, *errors, "'failover_errors'");
  Members commands;
  for (const WordGroup& group : kCommandGroups) {
    if (const Node* const own = by_group.find(group.name)) {
      add_commands(commands, group.words, failover_on(out, at, arguments, *own));
    }
  }
  by_group.finish();
  // In mcrouter, the commands outside the three groups fail over after any error.
  const Node* const usual = out.route(at, "failover", arguments);
  if (!errors->is_mapping()) {
    add_commands(commands, "incr decr ma touch", usual);
  }
  commands.emplace_back("all",
                        errors->is_mapping() ? usual : failover_on(out, at, arguments, *errors));
  return out.by_command(at, std::move(commands));
}

}  // namespace

const Node* lower_failover(Handles& handles, Fields& route) {
  return failover_of(handles.out(), route, handles.children(route));
}

const Node* lower_failover_with_exptime(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  Nodes children{handles.child(route, "normal")};
  const std::int64_t ttl =
      route.integer("failover_exptime", -config::kInt32Max, config::kInt32Max).value_or(60);
  const Node* const spares = route.find("failover");
  for (const Node* spare : spares == nullptr ? Nodes() : handles.lower_list(*spares)) {
    children.push_back(ttl <= 0 ? spare
                                : out.route(at, "ttl",
                                            {{"child", spare},
                                             {"ttl", out.number(at, ttl)},
                                             {"mode", out.text(at, "max")}}));
  }
  return failover_of(out, route, children);
}

const Node* lower_miss_failover(Handles& handles, Fields& route) {
  Translation& out = handles.out();
  const Node& at = route.node();
  const Nodes children = handles.children(route);
  route.flag("return_best_on_error");  // The native route always prefers a miss to an error.
  if (children.size() <= 1) {
    return children.empty() ? out.route(at, "null") : children.front();
  }
  const Node* const yes = out.text(at, "true");
  const Node* const search = out.route(
      at, "failover", {{"children", out.list(at, children)}, {"miss", yes}, {"miss_deletes", yes}});
  Members commands{{"all", children.front()}};
  add_commands(commands, kGetCommands, search);
  add_commands(commands, kDeleteCommands, search);
  return out.by_command(at, std::move(commands));
}

const Node* latest_of(Translation& out, Fields& route, const Nodes& children,
                      const Node* default_weights) {
  const Node& at = route.node();
  const Node* const own_weights = route.find("weights", JsonType::Array);
  const Node* const weights = own_weights == nullptr ? default_weights : own_weights;
  Members arguments{
      {"sticky", out.text(at, route.flag("thread_local_failover") ? "worker" : "host")},
      {"salt", out.text_if_any(at, route.text("salt"))},
      {"weights", weights == nullptr ? nullptr : lower_weights(out, *weights, children.size())}};
  return failover_of(out, route, children, std::move(arguments),
                     route.integer("failover_count", 1, config::kInt32Max).value_or(5));
}

const Node* lower_latest(Handles& handles, Fields& route) {
  return latest_of(handles.out(), route, handles.children(route), nullptr);
}

}  // namespace kvferry::mcrouter
