// RouteChild: where a route sends requests.
#pragma once

#include "call/call.h"
#include "call/target.h"

namespace kvferry::route {

struct RouteChild {
  /// Takes requests of memcached's protocol; null: it speaks another one.
  call::Target* target = nullptr;
  /// It decides itself what the client sees, and so gets the client's request unchanged.
  bool is_route = false;
  /// Takes those of clients of Redis; null: it speaks another protocol.
  call::Target* redis = nullptr;
};

}  // namespace kvferry::route
