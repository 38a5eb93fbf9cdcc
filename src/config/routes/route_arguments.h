// The bindings and rows that the key tables of several kinds of route share.
//
// Threads: constant data and pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "config/field.h"
#include "config/routes/route_reader.h"
#include "config/routes/route_writer.h"

namespace kvferry::config {

/// Returns the kinds of data_route_keys.cc, which route_kinds() includes.
std::span<const RouteKindInfo> data_route_kinds();

std::vector<double> read_fraction_list(const Value& value, Reader& reader);

void set_child(RouteDraft& draft, const Value& value, Reader& reader);
/// Reads a list of routes, or a mapping that names them by zone.
void set_children(RouteDraft& draft, const Value& value, Reader& reader);
/// Reads a mapping of routes by their routing prefixes.
void set_regions(RouteDraft& draft, const Value& value, Reader& reader);
void set_weights(RouteDraft& draft, const Value& value, Reader& reader);
void set_error_classes(RouteDraft& draft, const Value& value, Reader& reader);
void set_key_range(RouteDraft& draft, const Value& value, Reader& reader);
void set_sample_keys(RouteDraft& draft, const Value& value, Reader& reader);

YamlValue write_regions(const route::RouteSpec& spec, const Writer& writer);
YamlValue write_children_by_key_prefix(const route::RouteSpec& spec, const Writer& writer);
YamlValue write_error_classes(const route::RouteSpec& spec, const Writer& writer);
/// An empty list leaves its key out.
YamlValue write_fractions(std::span<const double> fractions);

template <auto Member>
void set_named_child(RouteDraft& draft, const Value& value, Reader& reader) {
  draft.*Member = read_route(*value.node, draft, reader);
}

template <std::size_t Index>
YamlValue write_child(const route::RouteSpec& spec, const Writer& writer) {
  return write_route(spec.children[Index], writer);
}

/// As kField, for an argument that is left out of the output while it has its default.
template <auto... Path>
inline constexpr Binding<RouteDraft> kRareField{
    read_field<RouteDraft, Path...>, [](const route::RouteSpec& spec, const Writer& writer) {
      static const route::RouteSpec kPlain;
      return (spec.*....*Path) == (kPlain.*....*Path) ? YamlValue()
                                                      : writer.value((spec.*....*Path));
    }};

/// As kField, for a text that is written even if it is empty.
template <auto... Path>
inline constexpr Binding<RouteDraft> kRequiredText{
    read_field<RouteDraft, Path...>,
    [](const route::RouteSpec& spec, const Writer&) { return yaml_scalar((spec.*....*Path)); }};

inline constexpr Key<RouteDraft> kWeights = {
    {.name = "weights", .type = ValueType::List, .doc = "A fraction from 0 to 1 for each child."},
    {set_weights,
     [](const route::RouteSpec& spec, const Writer&) { return write_fractions(spec.weights); }}};
inline constexpr Key<RouteDraft> kChild = {
    {.name = "child", .type = ValueType::Route, .doc = "The destination. Required."},
    {set_child, write_child<0>}};
inline constexpr Key<RouteDraft> kChildren = {{.name = "children",
                                               .type = ValueType::Routes,
                                               .doc = "A list, or a mapping by zone. Required."},
                                              {set_children, write_children}};
inline constexpr Key<RouteDraft> kStats = {
    {.name = "stats",
     .type = ValueType::Bool,
     .default_text = "true",
     .doc = "Whether the route keeps counters."},
    {read_to_draft<&RouteDraft::counts>, [](const route::RouteSpec& spec, const Writer& writer) {
       return spec.counter.empty() ? writer.value(false) : YamlValue();
     }}};
inline constexpr Key<RouteDraft> kStatsName = {
    {.name = "stats_name", .type = ValueType::Text, .doc = "Counter name."},
    kField<RouteDraft, &route::RouteSpec::counter>};

inline constexpr std::array<std::string_view, 2> kScriptTrustWords = {"refused", "trusted"};
inline constexpr Key<RouteDraft> kScripts = {
    {.name = "scripts",
     .type = ValueType::Enum,
     .default_text = "refused",
     .doc = "With `trusted`, the route passes Redis scripts on, which must then use only the keys "
            "that they get in `KEYS`.",
     .choices = kScriptTrustWords},
    kRareField<&route::RouteSpec::trusts_scripts>};

inline constexpr std::string_view kLevelsTtlHint =
    "write the seconds for which 'l1' may serve a value that another proxy has replaced, such as "
    "ttl: 30";

inline constexpr std::string_view kNeedsChild[] = {"child"};
inline constexpr std::string_view kNeedsChildren[] = {"children"};

}  // namespace kvferry::config
