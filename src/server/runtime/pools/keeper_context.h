// KeeperContext: what the control thread lends to the keepers of its pools.
// A keeper tracks the servers of one pool, and a snapshot is an immutable version of them.
//
// Threads: Only the control thread may use it.
#pragma once

#include <functional>
#include <memory>

#include "core/base/log.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/tls_context.h"
#include "server/runtime/pools/check_slots.h"

namespace kvferry::runtime {

class DeleteLogs;

/// Everything here outlives the keepers. `publish` sends the snapshots of all pools to the workers,
/// and `publish_soon` does so once for a batch of changes.
struct KeeperContext {
  net::Loop& loop;
  net::Resolver& resolver;
  base::Log& log;
  std::function<void()> publish;
  std::function<void()> publish_soon;
  net::TlsMonitor* tls_monitor = nullptr;
  std::shared_ptr<DeleteLogs> delete_logs{};  // Only pools with a `delete_log` need it.
  std::shared_ptr<CheckSlots> check_slots = std::make_shared<CheckSlots>();
};

}  // namespace kvferry::runtime
