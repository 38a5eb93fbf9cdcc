// Shared: what the threads of one database have in common with each other and with its users.
//
// Lifetime: The Database owns it, and the log must outlive it.
// Threads:  `mutex` guards the fields after it. Notify `wakes_executor`, on which the thread that
//           runs jobs waits, after changing `inbox`, `wanted_backups` or `should_stop`.
#pragma once

#include <atomic>
#include <condition_variable>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "durable/database.h"
#include "durable/port.h"

namespace kvferry::durable {

class Executor;

using BackupPromise = std::promise<base::Result<std::string>>;

struct Shared {
  Shared(DatabaseOptions given, base::Log& given_log)
      : options(std::move(given)), log(given_log), policy(options.policy) {}

  const DatabaseOptions options;
  base::Log& log;
  std::atomic<bool> is_writable{false};
  std::atomic<bool> refuses_new_data{false};
  std::atomic<bool> is_damaged{false};

  std::mutex mutex;
  std::condition_variable wakes_executor;
  std::vector<QueuedJob> inbox;
  Executor* sleeping_executor = nullptr;  // It cannot wake while `mutex` is locked.
  Policy policy;
  std::vector<BackupPromise> wanted_backups;
  std::optional<base::Error> close_error;
  bool should_stop = false;
  bool is_closed = false;
  Figures figures;
};

}  // namespace kvferry::durable
