#include "store/durable/database.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <pthread.h>
#include <utility>

#include "core/base/clock.h"
#include "store/durable/executor.h"
#include "store/durable/shared.h"
#include "store/durable/storage.h"

namespace kvferry::durable {
namespace {

DatabaseOptions with_clock(DatabaseOptions options) {
  if (!options.now_ms) {
    options.now_ms = [] {
      return std::int64_t{std::chrono::system_clock::now().time_since_epoch() / base::Millis(1)};
    };
  }
  return options;
}

void refuse_as_closed(std::vector<QueuedJob>& jobs) {
  const auto error = std::make_shared<const std::string>("the durable store is closed");
  for (QueuedJob& queued : jobs) {
    queued.verdict = {JobStatus::Refused, error};
  }
  finish_jobs(jobs);
  jobs.clear();
}

void move_data_aside(Shared& shared) {
  const auto directory = Directory::open(shared.options.path);
  const base::Result<std::string> moved =
      directory ? (*directory)->set_aside(shared.options.now_ms()) : directory.error();
  if (!moved) {
    shared.log.write(base::LogLevel::Error, "durable",
                     "cannot set its damaged data aside; repair the disk, or replace the node",
                     {{"path", shared.options.path}, {"error", moved.error().text()}});
    return;
  }
  shared.is_damaged = false;
  shared.set_aside_path = *moved;
  shared.log.write(base::LogLevel::Warning, "durable",
                   "has set its damaged data aside until the other replicas have refilled it",
                   {{"path", *moved}});
}

/// Carries out a request to set the data aside, and returns the storage with which to go on. It
/// returns null if there is no such request, or if the database is released first.
std::unique_ptr<Storage> start_anew(Shared& shared) {
  constexpr base::Seconds kReopenDelay{5};
  std::unique_lock lock(shared.mutex);
  if (!std::exchange(shared.should_set_aside, false)) {
    return nullptr;
  }
  lock.unlock();
  move_data_aside(shared);
  for (;;) {
    auto storage = Storage::open(shared);
    if (storage) {
      return std::move(storage).value();
    }
    shared.log.write(base::LogLevel::Error, "durable",
                     "cannot open again; free disk space, or repair the disk",
                     {{"path", shared.options.path}, {"error", storage.error().text()}});
    lock.lock();
    if (shared.wakes_executor.wait_for(lock, kReopenDelay, [&] { return shared.should_stop; })) {
      return nullptr;
    }
    lock.unlock();
  }
}

/// A replica gets its data back from the ring, and an old backup of its directory would be wrong.
std::string with_remedy_for_replica(const std::string& error) {
  const std::size_t advice = error.rfind("; restore ");
  return advice == std::string::npos
             ? error
             : error.substr(0, advice) +
                   "; if the other replicas serve, move the directory away, and the ring refills "
                   "this node at its next start";
}

void serve_database(Shared& shared, std::promise<base::Result<void>> opened) {
  auto storage = Storage::open(shared);
  if (!storage) {
    opened.set_value(std::move(storage).error());
    return;
  }
  // Name the thread only now, so that RocksDB's threads do not inherit the name.
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-durable"));
  auto executor = std::make_unique<Executor>(shared, std::move(storage).value());
  opened.set_value({});
  while (executor != nullptr) {
    executor->run();
    executor.reset();
    if (std::unique_ptr<Storage> next = start_anew(shared)) {
      executor = std::make_unique<Executor>(shared, std::move(next));
    }
  }
}

}  // namespace

Database::Database(DatabaseOptions options, base::Log& log)
    : shared_(std::make_unique<Shared>(with_clock(std::move(options)), log)) {}

Database::~Database() {
  close();
}

base::Result<void> Database::open() {
  if (is_open()) {
    return {};
  }
  std::promise<base::Result<void>> promise;
  std::future<base::Result<void>> outcome = promise.get_future();
  thread_ = start_thread_without_signals(
      [this, &promise] { serve_database(*shared_, std::move(promise)); });
  const base::Result<void> opened = outcome.get();
  if (!opened) {
    thread_.join();
    const std::string& text = opened.error().text();
    return base::Error(opened.error().code(),
                       "durable store " + path() + ": " +
                           (shared_->options.is_replica ? with_remedy_for_replica(text) : text));
  }
  return {};
}

bool Database::is_open() const noexcept {
  return thread_.joinable();
}

void Database::release() {
  if (!is_open()) {
    return;
  }
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->should_stop = true;
  }
  shared_->wakes_executor.notify_one();
  thread_.join();
  const std::lock_guard lock(shared_->mutex);
  shared_->should_stop = false;
}

void Database::close() {
  release();
  const std::lock_guard lock(shared_->mutex);
  shared_->is_closed = true;
  refuse_as_closed(shared_->inbox);
}

base::Result<void> Database::close_result() const {
  const std::lock_guard lock(shared_->mutex);
  if (const std::optional<base::Error>& error = shared_->close_error) {
    return base::Error(error->code(), "durable store " + path() +
                                          ": cannot write while it closes: " + error->text());
  }
  return {};
}

std::future<base::Result<std::string>> Database::back_up() {
  BackupPromise promise;
  std::future<base::Result<std::string>> outcome = promise.get_future();
  if (!is_open()) {
    promise.set_value(base::Error(base::ErrorCode::Refused, "the durable store is not open"));
    return outcome;
  }
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->wanted_backups.push_back(std::move(promise));
  }
  shared_->wakes_executor.notify_one();
  return outcome;
}

void Database::set_aside() {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->should_set_aside = true;
    shared_->should_remove_set_aside = false;
  }
  shared_->wakes_executor.notify_one();
}

void Database::remove_set_aside() {
  shared_->should_remove_set_aside = true;
}

bool Database::try_read(Job& job) {
  const std::lock_guard lock(shared_->mutex);
  Executor* const executor = shared_->sleeping_executor;
  return executor != nullptr && shared_->inbox.empty() && executor->is_idle() &&
         executor->try_read(job) == ReadResult::Done;
}

void Database::enqueue(const std::shared_ptr<Port>& port, std::vector<std::unique_ptr<Job>>& jobs) {
  {
    const std::lock_guard lock(shared_->mutex);
    for (std::unique_ptr<Job>& job : jobs) {
      shared_->inbox.push_back({.job = std::move(job), .port = port});
    }
    if (shared_->is_closed) {
      refuse_as_closed(shared_->inbox);
    }
  }
  shared_->wakes_executor.notify_one();
}

void Database::set_policy(const Policy& policy) {
  const std::lock_guard lock(shared_->mutex);
  shared_->policy = policy;
}

Policy Database::policy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->policy;
}

const std::string& Database::path() const noexcept {
  return shared_->options.path;
}

std::size_t Database::item_bytes_max() const noexcept {
  return shared_->options.item_bytes_max;
}

std::uint64_t Database::job_lookups() const noexcept {
  return shared_->job_lookups.get();
}

bool Database::is_writable() const noexcept {
  return shared_->is_writable && !shared_->refuses_new_data;
}

bool Database::is_damaged() const noexcept {
  return shared_->is_damaged;
}

DurableStats Database::figures() const {
  const std::lock_guard lock(shared_->mutex);
  DurableStats figures = shared_->figures;
  for (const local::StoreCommandStats* const stats : shared_->command_stats) {
    stats->add_to(figures.commands);
  }
  figures.databases = shared_->counts.counts();
  const Counts counts = total_of(figures.databases);
  figures.items = counts.items;
  figures.expiring_items = counts.expiring_items;
  figures.item_bytes = counts.item_bytes;
  figures.is_writable = is_writable();
  figures.is_damaged = shared_->is_damaged;
  figures.slow_commit_time = shared_->disk.slow_time(std::chrono::steady_clock::now());
  figures.memory_limit_bytes = shared_->options.memory_bytes;
  return figures;
}

void Database::reset_command_counts() {
  const std::lock_guard lock(shared_->mutex);
  local::StoreCommandTotals live{};
  for (const local::StoreCommandStats* const stats : shared_->command_stats) {
    stats->add_to(live);
  }
  // Only their own threads may write the counters. The reset therefore stores their negated totals,
  // which cancel them in the unsigned sum.
  std::ranges::transform(live, shared_->figures.commands.begin(), std::negate());
  shared_->figures.stored_items = 0;
}

}  // namespace kvferry::durable
