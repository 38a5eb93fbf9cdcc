// RoutesShared is the state that the routes of all workers share. It survives reloads.
//
// Threads: Any thread may use it.
#pragma once

#include "proxy/route/write_generations.h"

namespace kvferry::route {

struct RoutesShared {
  WriteGenerations writes;
};

}  // namespace kvferry::route
