#include "config/routes/route_arguments.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <set>

#include "proxy/route/keys/routing_prefix.h"

namespace kvferry::config {
namespace {

/// These are in the order of route::ErrorClass.
constexpr std::array<std::string_view, 3> kErrorClassWords = {"reply", "timeout", "connection"};

/// Reads the elements of the list in `value` as texts, or as `choices` if there are any.
template <typename Take>
void for_each_element(const Value& value, std::span<const std::string_view> choices, Reader& reader,
                      const Take& take) {
  const KeyInfo info{.name = value.info->name,
                     .type = choices.empty() ? ValueType::Text : ValueType::Enum,
                     .choices = choices};
  for (const Node* item : value.node->items) {
    if (const auto element = reader.read_value(info, *value.key_node, *item)) {
      take(*element);
    }
  }
}

YamlValue write_children_by_prefix(std::span<const std::string> prefixes,
                                   const route::RouteSpec& spec, const Writer& writer) {
  YamlEntries entries;
  for (std::size_t i = 0; i < prefixes.size(); ++i) {
    entries.emplace_back(prefixes[i], write_route(spec.children[i], writer));
  }
  return yaml_flow_mapping(entries);
}

}  // namespace

std::vector<double> read_fraction_list(const Value& value, Reader& reader) {
  std::vector<double> fractions;
  for_each_element(value, {}, reader, [&](const Value& element) {
    reader.read_fraction(element, fractions.emplace_back());
  });
  return fractions;
}

void set_child(RouteDraft& draft, const Value& value, Reader& reader) {
  if (auto child = read_route(*value.node, draft, reader)) {
    draft.spec.children.push_back(*std::move(child));
  }
}

void set_children(RouteDraft& draft, const Value& value, Reader& reader) {
  const Node& node = *value.node;
  const std::size_t count = node.is_sequence() ? node.items.size() : node.entries.size();
  if (node.is_scalar() || count == 0 || count > kRouteChildrenMax) {
    reader.fail(node, "E-list", "children",
                fmt::format("'children' must be a list of 1 to {} routes, or a mapping of routes "
                            "by zone",
                            kRouteChildrenMax),
                "such as children: [pool_a, pool_b]");
    return;
  }
  for (std::size_t i = 0; i < count; ++i) {
    const Node& each = node.is_sequence() ? *node.items[i] : *node.entries[i].value;
    if (node.is_mapping()) {
      const std::string& zone = node.entries[i].key->text;
      if (std::find(draft.spec.zones.begin(), draft.spec.zones.end(), zone) !=
          draft.spec.zones.end()) {
        reader.fail(*node.entries[i].key, "E-dup", "children",
                    fmt::format("zone '{}' is given twice", zone));
        return;
      }
      draft.spec.zones.push_back(zone);
    }
    if (auto child = read_route(each, draft, reader)) {
      draft.spec.children.push_back(*std::move(child));
    }
  }
}

void set_regions(RouteDraft& draft, const Value& value, Reader& reader) {
  if (!reader.check_count(*value.node, "children", kRouteChildrenMax)) {
    return;
  }
  std::set<std::string_view> seen;
  for (const Node::Entry& entry : value.node->entries) {
    for (const std::string_view name : route::split_aliases(entry.key->text)) {
      if (!route::is_routing_prefix(name)) {
        reader.fail(*entry.key, "E-range", "children",
                    fmt::format("'{}' is not a routing prefix", printable(name, 80)),
                    "write /region/cluster/, and separate aliases by one space");
      } else if (!seen.insert(name).second) {
        reader.fail(*entry.key, "E-dup", "children",
                    fmt::format("'{}' is given twice", printable(name, 80)));
      }
    }
    if (auto child = read_route(*entry.value, draft, reader)) {
      draft.spec.regions.routing_prefixes.push_back(entry.key->text);
      draft.spec.children.push_back(*std::move(child));
    }
  }
}

void set_weights(RouteDraft& draft, const Value& value, Reader& reader) {
  draft.spec.weights = read_fraction_list(value, reader);
}

void set_error_classes(RouteDraft& draft, const Value& value, Reader& reader) {
  draft.spec.failover.error_classes = 0;
  for_each_element(value, kErrorClassWords, reader, [&draft](const Value& element) {
    draft.spec.failover.error_classes |= static_cast<std::uint8_t>(1U << element.choice);
  });
}

void set_key_range(RouteDraft& draft, const Value& value, Reader& reader) {
  const std::vector<double> range = read_fraction_list(value, reader);
  if (range.size() != 2 || range[0] > range[1]) {
    reader.fail_value(value, "E-range",
                      "'key_range' must have two fractions in rising order, such as [0, 0.1]");
    return;
  }
  draft.spec.split.sample.from = range[0];
  draft.spec.split.sample.to = range[1];
}

void set_sample_keys(RouteDraft& draft, const Value& value, Reader& reader) {
  std::vector<std::string>& keys = draft.spec.split.sample.keys;
  if (reader.check_count(*value.node, "keys", kRouteNodesMax)) {
    for_each_element(value, {}, reader, [&keys](const Value& key) { keys.push_back(key.text); });
    std::ranges::sort(keys);
  }
}

YamlValue write_regions(const route::RouteSpec& spec, const Writer& writer) {
  return write_children_by_prefix(spec.regions.routing_prefixes, spec, writer);
}

YamlValue write_children_by_key_prefix(const route::RouteSpec& spec, const Writer& writer) {
  return write_children_by_prefix(spec.key_prefixes, spec, writer);
}

YamlValue write_error_classes(const route::RouteSpec& spec, const Writer& /*writer*/) {
  std::vector<YamlValue> words;
  for (std::size_t i = 0; i < kErrorClassWords.size(); ++i) {
    if ((spec.failover.error_classes & (1U << i)) != 0) {
      words.push_back(yaml_plain(kErrorClassWords[i]));
    }
  }
  return spec.failover.error_classes == route::kAllErrorClasses ? YamlValue()
                                                                : yaml_flow_list(words);
}

YamlValue write_fractions(std::span<const double> fractions) {
  std::vector<YamlValue> items;
  for (const double fraction : fractions) {
    items.push_back(yaml_plain(fmt::format("{}", fraction)));
  }
  return items.empty() ? YamlValue() : yaml_flow_list(items);
}

}  // namespace kvferry::config
