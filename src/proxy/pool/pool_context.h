// PoolContext holds the resources that a worker provides to its pools.
#pragma once

#include "core/call/call.h"
#include "core/net/loop.h"
#include "proxy/backend/backend.h"

namespace kvferry::pool {

/// All members must outlive the pools.
struct PoolContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::MemoryBudget& budget;
  backend::PoolEvents& events;
};

}  // namespace kvferry::pool
