// PoolContext holds the resources that a worker provides to its pools.
#pragma once

#include "backend/backend.h"
#include "call/call.h"
#include "net/loop.h"

namespace kvferry::pool {

/// All members must outlive the pools.
struct PoolContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::MemoryBudget& budget;
  backend::PoolEvents& events;
};

}  // namespace kvferry::pool
