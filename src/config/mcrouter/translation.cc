#include "config/mcrouter/translation.h"

#include <algorithm>
#include <fmt/format.h>

#include "config/syntax/suggest.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {

Node& Translation::make(const Node& at, Node::Kind kind) {
  Node& node = add_node();
  node.kind = kind;
  node.depth = node.is_scalar() ? 0 : 1;
  node.start = at.start;
  node.end = at.end;
  return node;
}

void Translation::adopt(Node& parent, const Node& child) {
  parent.depth = std::max(parent.depth, child.depth + 1);
  parent.expanded_nodes += child.expanded_nodes;
  check_expansion(parent, parent.expanded_nodes);
  spend(parent, 1);
  if (parent.depth > config::kDepthMax) {
    stop(parent,
         fmt::format("the routes are nested deeper than {} levels of YAML", config::kDepthMax));
  }
}

const Node* Translation::text(const Node& at, std::string_view text) {
  Node& node = make(at, Node::Kind::Scalar);
  node.is_quoted = true;
  node.text = is_stopped() ? "" : text;
  node.expanded_nodes += text.size() / kBytesPerValue;
  spend(at, text.size() / kBytesPerValue);
  return &node;
}

const Node* Translation::text_if_any(const Node& at, std::string_view text) {
  return text.empty() ? nullptr : this->text(at, text);
}

const Node* Translation::number(const Node& at, std::int64_t number, std::string_view unit) {
  return text(at, fmt::format("{}{}", number, unit));
}

const Node* Translation::list(const Node& at, Nodes items) {
  Node& node = make(at, Node::Kind::Sequence);
  node.items = std::move(items);
  for (const Node* item : node.items) {
    adopt(node, *item);
  }
  return &node;
}

const Node* Translation::mapping(const Node& at, const Members& members) {
  Node& node = make(at, Node::Kind::Mapping);
  for (const auto& [key, value] : members) {
    if (value != nullptr) {
      node.entries.push_back({text(*value, key), value});
      node.expanded_nodes += key.size() / kBytesPerValue;
      adopt(node, *value);
    }
  }
  return &node;
}

const Node* Translation::route(const Node& at, std::string_view kind, const Members& arguments) {
  return mapping(at, {{kind, mapping(at, arguments)}});
}

const Node* Translation::error_route(const Node& at, std::string_view message) {
  return route(at, "error", {{"text", text(at, message)}});
}

const Node* Translation::by_command(const Node& at, Members commands) {
  for (auto& [command, child] : commands) {
    const Node::Entry* const inner = child == nullptr ? nullptr : child->find("commands");
    if (inner != nullptr && command != "all" && !has_errors()) {
      const Node::Entry* const own = inner->value->find(command);
      child = (own == nullptr ? inner->value->find("all") : own)->value;
    }
  }
  return route(at, "commands", commands);
}

const Node* Translation::without_routing_prefix(const Node& child) {
  const Node* const none = text(child, "");
  return route(child, "rename",
               {{"child", &child}, {"from", none}, {"to", none}, {"routing_prefix", none}});
}

void Translation::spend(const Node& at, std::size_t values) {
  spent_ += values;
  check_expansion(at, spent_);
}

void Translation::check_expansion(const Node& at, std::size_t values) {
  if (values > kExpandedValuesMax && !is_stopped()) {
    stop(at, fmt::format("the named handles and pools expand to more than {} values",
                         kExpandedValuesMax));
  }
}

void Translation::report(const Node& at, config::Problem problem) {
  if (is_stopped()) {
    return;
  }
  problem.where = {source_.name(), at.start.line, at.start.column};
  problem.width = at.width();
  problem.source_line = source_.line(at.start.line);
  problems_.add(std::move(problem));
}

void Translation::fail(const Node& at, std::string_view code, std::string message,
                       std::string_view hint) {
  if (failed_.insert(&at).second) {
    report(at,
           {.code = std::string(code), .message = std::move(message), .hint = std::string(hint)});
  }
}

void Translation::refuse(const Node& at, std::string_view feature, std::string_view hint) {
  fail(at, "E-unsupported", fmt::format("kvferry does not support {}", feature), hint);
}

void Translation::warn(const Node& at, std::string message, std::string_view hint) {
  if (warned_.size() < kWarningsMax && warned_.insert(&at).second) {
    report(at, {.severity = config::Severity::Warning,
                .code = "W80",
                .message = std::move(message),
                .hint = std::string(hint)});
  }
}

void Translation::stop(const Node& at, std::string message) {
  fail(at, "E-range", std::move(message));
  is_stopped_ = true;
}

std::string cite(std::string_view text) {
  return fmt::format("'{}'", config::printable(text, 80));
}

bool is_among(std::string_view word, std::string_view words) {
  return std::ranges::count(base::split_words(words), word) != 0;
}

std::string spelling_hint(std::string_view text, const std::vector<std::string_view>& words) {
  const std::string_view near = text.size() > kBytesPerValue ? "" : config::suggest(text, words);
  return near.empty() ? "" : fmt::format("did you mean {}?", cite(near));
}

}  // namespace kvferry::mcrouter
