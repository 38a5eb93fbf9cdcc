#include "server/runtime/stores/durable_stores.h"

#include <chrono>
#include <filesystem>
#include <future>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "core/admin/admin_server.h"
#include "core/protocol/http/query.h"
#include "ring/stores/durable/disk_state.h"
#include "store/durable/database.h"

namespace kvferry::runtime {
namespace {

/// A restart may overlap the end of the previous process, so a start waits this long for the lock.
constexpr base::Millis kDirectoryLockWait{2000};
constexpr base::Millis kDirectoryLockPoll{20};

std::string canonical_directory(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  const std::filesystem::path canonical = std::filesystem::weakly_canonical(absolute, error);
  return error ? path : (canonical / "").string();
}

bool has_versions(const config::PoolConfig& pool, const Configuration& configuration) {
  const std::optional<ring::NodeConfig>& node = configuration.node;
  return node && node->convergence.is_on && node->store_name() == pool.name;
}

durable::Policy policy_of(const config::PoolConfig& pool, const Configuration& configuration) {
  static_assert(static_cast<int>(config::FsyncPolicy::EverySecond) ==
                    static_cast<int>(durable::Fsync::EverySecond) &&
                static_cast<int>(config::FsyncPolicy::Never) ==
                    static_cast<int>(durable::Fsync::Never));
  const config::StoreOptions& store = configuration.model.process.store;
  return {.fsync = static_cast<durable::Fsync>(pool.durable.fsync),
          .allows_flush = store.allows_flush,
          .allows_dump = store.allows_dump,
          .script_time_max = store.script_time_max,
          .on_command_change =
              has_versions(pool, configuration) ? convergence::forget_disk_version : nullptr};
}

http::Response make_backup(const DurablePlans& databases, const http::Request& request) {
  const std::optional<std::string> pool = http::query_value(request.query, "pool");
  if (!pool) {
    return {.status = 400, .body = "write /backup?pool=NAME\n"};
  }
  const auto found = databases.find(*pool);
  if (found == databases.end()) {
    return {.status = 404, .body = "no pool of this name has a durable store\n"};
  }
  return {.complete = [outcome = found->second->back_up().share()](http::Response& response) {
    if (outcome.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      return false;
    }
    const base::Result<std::string>& path = outcome.get();
    response.status = path ? 200 : 409;
    response.body = (path ? *path : "no backup was made: " + path.error().text()) + "\n";
    return true;
  }};
}

}  // namespace

base::Result<void> DurableStores::prepare(const Configuration& wanted, bool has_predecessor) {
  const config::Model& model = wanted.model;
  prepared_.clear();
  std::map<std::string, std::string> users;
  for (const config::PoolConfig& pool : model.pools) {
    if (!pool.durable.is_on()) {
      continue;
    }
    const std::string directory = canonical_directory(pool.durable.path);
    if (const auto [first, is_new] = users.emplace(directory, pool.name); !is_new) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "pools '" + first->second + "' and '" + pool.name + "' both use " +
                             directory + "; give each durable store a directory of its own");
    }
    Known& known = known_[directory];
    if (known.database.use_count() <= 1) {
      known = {};  // Nothing uses it, so it may be opened with other options.
      known.memory_bytes = pool.durable.memory_bytes;
      known.database = std::make_shared<durable::Database>(
          durable::DatabaseOptions{.path = pool.durable.path,
                                   .memory_bytes = pool.durable.memory_bytes,
                                   .item_bytes_max = model.process.store.item_limit_of(pool),
                                   .is_replica = has_versions(pool, wanted),
                                   .policy = policy_of(pool, wanted),
                                   .now_ms =
                                       [&store = store_] {
                                         return store.clock().now_ms() +
                                                store.items().wall_offset().ahead_ms;
                                       },
                                   .budget = store_.budget()},
          log_);
    } else if (known.memory_bytes != pool.durable.memory_bytes) {
      return base::Error(
          base::ErrorCode::Unsupported,
          "'durable_memory' of pool '" + pool.name +
              "' cannot change in a reload; restart or upgrade kvferry to change it");
    }
    prepared_[pool.name] = known.database;
  }
  return has_predecessor ? base::Result<void>() : open_prepared();
}

base::Result<void> DurableStores::open_prepared() {
  const base::SteadyTime end = std::chrono::steady_clock::now() + kDirectoryLockWait;
  for (const auto& [pool, database] : prepared_) {
    base::Result<void> opened = open(*database);
    while (!opened && opened.error().code() == base::ErrorCode::Refused && !has_committed_ &&
           std::chrono::steady_clock::now() < end) {
      std::this_thread::sleep_for(kDirectoryLockPoll);
      opened = open(*database);
    }
    if (!opened) {
      return base::Error(opened.error().code(), "pool '" + pool + "': " + opened.error().text());
    }
  }
  return {};
}

base::Result<void> DurableStores::open(durable::Database& database) {
  if (database.is_open()) {
    return {};
  }
  base::Result<void> opened = database.open();
  if (opened) {
    log_.write(base::LogLevel::Notice, "durable", "opened",
               {{"path", database.path()}, {"items", std::to_string(database.figures().items)}});
  }
  return opened;
}

void DurableStores::commit(const Configuration& running) {
  for (const auto& [pool, database] : running_) {
    const auto next = prepared_.find(pool);
    if (next == prepared_.end() || next->second != database) {
      log_.write(base::LogLevel::Warning, "durable",
                 "the pool no longer serves the data in this directory, which stays on disk",
                 {{"pool", pool}, {"path", database->path()}});
    }
  }
  running_ = std::exchange(prepared_, {});
  has_committed_ = true;
  for (const config::PoolConfig& pool : running.model.pools) {
    if (const auto found = running_.find(pool.name); found != running_.end()) {
      found->second->set_policy(policy_of(pool, running));
    }
  }
}

void DurableStores::release() {
  is_released_ = true;
  for (const auto& [directory, known] : known_) {
    known.database->release();
  }
}

void DurableStores::maintain() {
  prepared_.clear();  // Any entries here are left from a failed reload.
  std::erase_if(known_, [](const auto& entry) { return entry.second.database.use_count() == 1; });
  if (!std::exchange(is_released_, false)) {
    return;
  }
  for (const auto& [directory, known] : known_) {
    const base::Result<void> opened = open(*known.database);
    is_released_ = is_released_ || !opened;
    if (!opened && reopen_throttle_.allows(std::chrono::steady_clock::now())) {
      log_.write(base::LogLevel::Error, "durable",
                 "cannot take the store back after a failed upgrade, so its requests wait; end the "
                 "new process if it still runs",
                 {{"error", opened.error().text()}});
    }
  }
}

void DurableStores::close() {
  is_released_ = false;
  for (const auto& [directory, known] : known_) {
    known.database->close();
  }
}

base::Result<void> DurableStores::close_result() const {
  for (const auto& [directory, known] : known_) {
    if (base::Result<void> closed = known.database->close_result(); !closed) {
      return closed;
    }
  }
  return {};
}

void add_backup_route(admin::AdminServer& server, const DurableStores& stores) {
  server.add_route(
      "POST", "/backup",
      [&stores](const http::Request& request) { return make_backup(stores.by_pool(), request); },
      "?pool=NAME: copy a durable store into its backups/ directory");
}

}  // namespace kvferry::runtime
