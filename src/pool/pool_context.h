// What a worker lends its pools.
#pragma once

#include "backend/backend.h"
#include "call/call.h"
#include "net/loop.h"

namespace kvferry::pool {

/// All of it outlives the pools.
struct PoolContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::MemoryBudget& budget;
  backend::PoolEvents& events;
};

}  // namespace kvferry::pool
