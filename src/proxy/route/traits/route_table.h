// The table that says, for each route and each RequestTrait, what the route does with a request.
//
// NativeRoute refuses what its row refuses, and the routes with several children obey
// Handling::First. A route without a row refuses every trait.
//
// Threads: The functions are pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "proxy/route/traits/request_traits.h"

namespace kvferry::route {

struct RouteSpec;
enum class RouteKind : std::uint8_t;

/// The letters with which the table is written.
enum class Handling : char {
  Refuse = 'x',
  Pass = '.',     // The route treats the request like a plain one.
  First = '1',    // Only the first child gets it.
  Rewrite = 'R',  // The route changes the request or its reply, or sends its effect.
  Absent = '-',   // No request of the route's protocol has the trait.
};

struct RouteRow {
  RouteKind kind{};
  std::string_view name;       // As a configuration spells the route.
  std::string_view handlings;  // One Handling for each trait, in their order.
  /// If set, the row applies only to the routes for which this returns true.
  bool (*applies)(const RouteSpec&) = nullptr;
  std::string_view condition{};  // Describes `applies`.
  std::string_view advice =
      "use a listener or a key prefix without this route";  // After a refusal.

  constexpr RequestTraits traits_with(Handling handling) const noexcept {
    RequestTraits traits = 0;
    for (std::size_t i = 0; i < kRequestTraits; ++i) {
      const Handling own = i < handlings.size() ? Handling{handlings[i]} : Handling::Refuse;
      traits |= own == handling ? RequestTraits{1} << i : 0;
    }
    return traits;
  }
};

struct TraitColumn {
  std::string_view title;
  std::string_view commands;  // Examples, for the manual.
  std::string_view reason;    // Completes "because ...".
};

std::span<const RouteRow> route_rows() noexcept;
std::span<const TraitColumn> trait_columns() noexcept;
const RouteRow& row_of(const RouteSpec& spec) noexcept;
/// Returns the row of `direct`, which passes everything on.
const RouteRow& passing_row() noexcept;

/// Returns the error text with which a route refuses `command`. `reason` completes "because ...".
std::string refusal_text(const RouteRow& row, std::string_view command, std::string_view reason);
/// Returns whether `reply` is such an error, of this process or of one behind it.
bool is_route_refusal(std::string_view reply) noexcept;
/// Returns the error text for a command with the `refused` traits, of which it must have one.
std::string refusal_text(const RouteRow& row, std::string_view command, RequestTraits refused);

}  // namespace kvferry::route
