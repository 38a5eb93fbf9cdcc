#include "config/mcrouter/fields.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "config/mcrouter/settings.h"
#include "core/base/number_text.h"

namespace kvferry::mcrouter {
namespace {

constexpr std::string_view kRefusedMembers =
    "additional_fanout axonlog bucketize distribution_enabled exclude_errors max_outstanding "
    "port_override_cross_dc port_override_within_dc rates regional_pools requests_fraction "
    "routing_options "
    "security_mech_cross_dc security_mech_within_dc shard_splits  useBucketHashSelector";

bool has_json_type(const Node& node, JsonType type) {
  std::int64_t integer = 0;
  double number = 0;
  switch (type) {
    case JsonType::Any:
      return true;
    case JsonType::String:
      return node.is_quoted;
    case JsonType::Integer:
      return !node.is_quoted && base::read_number(node.text, integer);
    case JsonType::Number:
      return !node.is_quoted && base::read_number(node.text, number);
    case JsonType::Boolean:
      return !node.is_quoted && (node.text == "true" || node.text == "false");
    case JsonType::Array:
      return node.is_sequence();
    case JsonType::Object:
      break;
  }
  return node.is_mapping();
}

}  // namespace

bool check_type(Translation& out, const Node& node, JsonType type, std::string_view what) {
  constexpr std::array<std::string_view, 7> kNames = {
      "", "a string", "an integer", "a number", "true or false", "an array", "an object"};
  if (has_json_type(node, type)) {
    return true;
  }
  std::string found = node.is_mapping() ? "an object" : "an array";
  if (node.is_scalar()) {
    found = (node.is_quoted ? "the string " : "") + cite(node.text);
  }
  out.fail(node, "E-type",
           fmt::format("{} must be {}, found {}", what, kNames.at(static_cast<std::size_t>(type)),
                       found));
  return false;
}

double read_fraction(Translation& out, const Node& node, std::string_view what) {
  double number = 0;
  if (check_type(out, node, JsonType::Number, what) && base::read_number(node.text, number) &&
      number >= 0 && number <= 1) {
    return number;
  }
  out.fail(node, "E-range", fmt::format("{} must be from 0 to 1, found {}", what, cite(node.text)));
  return 0;
}

std::string read_routing_prefix(Translation& out, const Node& node) {
  const std::optional<std::string> prefix = parse_routing_prefix(node.text);
  if (!prefix) {
    out.fail(node, "E-range", cite(node.text) + " is not a routing prefix",
             "write /region/cluster/");
  }
  return prefix.value_or(std::string(kDefaultRoutePrefix));
}

std::vector<Node::Entry> sorted_entries(const Node& object) {
  std::vector<Node::Entry> entries = object.entries;
  std::ranges::sort(entries, {},
                    [](const Node::Entry& entry) { return std::string_view(entry.key->text); });
  return entries;
}

const Node* Fields::find(std::string_view key, JsonType type) {
  known_.push_back(key);
  const Node::Entry* const entry = node_.find(key);
  return entry != nullptr && check_type(out_, *entry->value, type, cite(key)) ? entry->value
                                                                              : nullptr;
}

const Node* Fields::require(std::string_view key, JsonType type) {
  if (node_.find(key) == nullptr) {
    out_.fail(node_, "E-missing", fmt::format("'{}' is missing in {}", key, noun_));
  }
  return find(key, type);
}

std::string_view Fields::text(std::string_view key) {
  const Node* const value = find(key, JsonType::String);
  return value == nullptr ? std::string_view() : value->text;
}

bool Fields::flag(std::string_view key) {
  const Node* const value = find(key, JsonType::Boolean);
  return value != nullptr && value->text == "true";
}

std::optional<std::int64_t> Fields::integer(std::string_view key, std::int64_t least,
                                            std::int64_t most) {
  const Node* const value = find(key, JsonType::Integer);
  std::int64_t number = 0;
  if (value == nullptr || !base::read_number(value->text, number)) {
    return std::nullopt;
  }
  if (number < least || number > most) {
    out_.fail(*value, "E-range",
              fmt::format("'{}' must be from {} to {}, found {}", key, least, most, number));
    return std::nullopt;
  }
  return number;
}

void Fields::finish() {
  for (const Node::Entry& entry : node_.entries) {
    const std::string& key = entry.key->text;
    if (out_.is_stopped() || std::ranges::count(known_, key) != 0) {
      continue;
    }
    if (!is_among(key, kRefusedMembers)) {
      out_.warn(*entry.key, fmt::format("{} has no effect in {}", cite(key), noun_),
                spelling_hint(key, known_));
    } else if (entry.value->text != "false" && entry.value->text != "0") {
      out_.refuse(*entry.key, fmt::format("'{}' in {}", key, noun_));
    }
  }
}

}  // namespace kvferry::mcrouter
