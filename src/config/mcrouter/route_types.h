// The table of mcrouter's route types that kvferry supports.
#pragma once

#include <span>
#include <string_view>

#include "config/mcrouter/handles.h"

namespace kvferry::mcrouter {

struct RouteType {
  std::string_view name;
  /// Returns the native route, which is never null. In a short form, the node of `route` is the
  /// text behind the first '|'.
  const Node* (*lower)(Handles& handles, Fields& route) = nullptr;
};

std::span<const RouteType> route_types();

}  // namespace kvferry::mcrouter
