// What both sides of an upgrade in place need from the server and from the embedding program.
#pragma once

#include <algorithm>
#include <functional>
#include <string_view>
#include <sys/types.h>

#include "config/model.h"
#include "core/takeover/successor_process.h"
#include "proxy/front/redis/client_registry.h"
#include "server/runtime/control_context.h"
#include "server/runtime/reload/config_source.h"
#include "server/runtime/stores/durable_stores.h"
#include "server/runtime/stores/shared_store.h"
#include "server/runtime/worker/worker_set.h"

namespace kvferry::runtime {

/// The embedding program provides these. The functions run on the control thread.
struct TakeoverOptions {
  takeover::SuccessorCommand successor{};
  /// Returns whether the process `pid`, which this one has not started, may replace it.
  std::function<bool(pid_t pid)> accepts_successor = [](pid_t) { return true; };
  /// Returns whether the process `pid` has started this one, or has the same configuration files.
  std::function<bool(pid_t pid)> is_predecessor = [](pid_t) { return false; };
  /// Runs in the new process just before it replaces the old one.
  std::function<void()> on_committing = [] {};
  /// Runs in the old process as soon as the process `pid` has replaced it.
  std::function<void(pid_t pid)> on_replaced = [](pid_t) {};
  /// Runs after each part of the store is sent, because the control loop stands still meanwhile.
  std::function<void()> on_progress = [] {};
  /// Runs in the new process after each step of the handover, with the step's name.
  std::function<void(std::string_view)> on_step_for_test = [](std::string_view) {};
};

/// The references must outlive their user.
struct TakeoverContext {
  const TakeoverOptions& options;
  const std::function<bool()>& is_interrupted;
  const Configuration& running;
  const ControlContext& control;
  WorkerSet& workers;
  SharedStore& store;
  DurableStores& durable;
  front::ClientRegistry& clients;

  const config::ProcessOptions& process() const { return running.model.process; }
  /// Returns true if requests can reach the embedded or a durable store. A script always can.
  bool uses_store() const {
    return process().lua || std::ranges::any_of(running.model.pools, [](const auto& pool) {
             return pool.protocol == config::PoolProtocol::Store || pool.durable.is_on();
           });
  }
};

}  // namespace kvferry::runtime
