#include "store/flash/writer.h"

#include <algorithm>
#include <span>

#include "core/base/check.h"
#include "store/flash/threads.h"

namespace kvferry::flash {

namespace {

constexpr std::chrono::microseconds kSleepMin{1000};
constexpr std::chrono::microseconds kSleepMax = std::chrono::hours(1);
constexpr std::chrono::milliseconds kWriteRetryInterval{250};
constexpr std::chrono::milliseconds kLockRetryInterval{10};
/// If the old process of an upgrade holds the file lock for longer, that counts as an outage.
constexpr std::chrono::seconds kLockPatience{5};
/// When no page is spare, a round runs this many compaction steps, because a page that is 80 % live
/// frees only one fifth.
constexpr std::size_t kUrgentCompactionSteps = 5;
/// A few batches in a row may be refused merely because clients have replaced their values.
constexpr std::size_t kRefusedRoundsMax = 4;
constexpr std::size_t kWaitersReserved = 1024;

}  // namespace

Writer::Writer(Disk& disk, Owners& owners)
    : disk_(disk),
      owners_(owners),
      batch_(disk.entry_bytes_max()),
      compactor_(disk, owners, batch_),
      tuning_(disk.options().tuning) {
  waiters_.reserve(kWaitersReserved);
}

Writer::~Writer() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  wakeup_.notify_one();
  if (thread_.joinable()) {
    thread_.join();
  }
}

void Writer::start() {
  thread_ = start_thread("kvf-flash", [this] { run(); });
}

void Writer::pause() {
  ++pauses_;
  const std::scoped_lock wait_for_round(round_mutex_);
}

void Writer::resume() {
  const int before = pauses_--;
  KVF_CHECK(before > 0);
  wake();
}

void Writer::retire() {
  // Nothing resumes this pause.
  ++pauses_;
  const std::scoped_lock lock(round_mutex_);
  disk_.files().unlock();
}

void Writer::wake() noexcept {
  if (!is_woken_.load() && !is_woken_.exchange(true)) {
    {
      // Taking the lock prevents a lost wake-up: the thread is either waiting, or has yet to test
      // the flag.
      const std::scoped_lock lock(mutex_);
    }
    wakeup_.notify_one();
  }
}

Tuning Writer::tuning() const {
  const std::scoped_lock lock(mutex_);
  return tuning_;
}

void Writer::set_tuning(const Tuning& tuning) {
  {
    const std::scoped_lock lock(mutex_);
    tuning_ = tuning;
  }
  wake();
}

bool Writer::begin_adoption(std::uint64_t identity) {
  const std::scoped_lock lock(round_mutex_);
  return is_paused() && !disk_.has_written() && disk_.files().accept_identity(identity);
}

void Writer::add_waiter(int descriptor) {
  {
    const std::scoped_lock lock(mutex_);
    if (std::ranges::find(waiters_, descriptor) == waiters_.end()) {
      waiters_.push_back(descriptor);
    }
  }
  wake();
}

void Writer::remove_waiter(int descriptor) {
  const std::scoped_lock lock(mutex_);
  std::erase(waiters_, descriptor);
}

void Writer::run() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    is_woken_.store(false);
    const Tuning current = tuning_;
    lock.unlock();
    const std::chrono::microseconds sleep = work(current);
    lock.lock();
    for (const int descriptor : waiters_) {
      signal_descriptor(descriptor);
    }
    waiters_.clear();
    if (sleep.count() > 0) {
      wakeup_.wait_for(lock, sleep, [this] { return is_stopping_ || is_woken_.load(); });
    }
  }
}

std::chrono::microseconds Writer::work(const Tuning& tuning) {
  const std::chrono::microseconds idle = std::clamp(tuning.max_sleep, kSleepMin, kSleepMax);
  // Test before locking too, so that this thread does not keep the lock from pause().
  if (is_paused()) {
    return idle;
  }
  std::unique_lock round(round_mutex_);
  if (is_paused()) {
    return idle;
  }
  if (is_backing_off() && Clock::now() < retry_at_) {
    return kWriteRetryInterval;
  }
  check_disk(round);
  if (is_paused()) {
    return idle;
  }
  const bool is_prepared = prepare_files();
  const bool has_more = is_prepared && run_round(tuning);
  if (is_backing_off()) {
    retry_at_ = Clock::now() + kWriteRetryInterval;
    return kWriteRetryInterval;
  }
  if (!is_prepared) {
    // Sleep here instead of returning a delay, because waiting writers would cut that short at
    // once.
    std::this_thread::sleep_for(kLockRetryInterval);
    return {};
  }
  return has_more ? std::chrono::microseconds{} : idle;
}

bool Writer::work_for_test() {
  KVF_CHECK(is_paused());
  const Tuning current = tuning();
  std::unique_lock round(round_mutex_);
  check_disk(round);
  return prepare_files() && (run_round(current) || !batch_.items().empty()) && !is_backing_off();
}

void Writer::check_disk(std::unique_lock<std::mutex>& round) {
  if (!disk_.files().is_prepared()) {
    return;
  }
  // The probe is written under the lock, because nothing may change a file after pause() returns.
  const std::optional<Location> probe = disk_.needs_probe() ? disk_.write_probe() : std::nullopt;
  round.unlock();
  if (probe.has_value()) {
    disk_.confirm_probe(*probe);
  }
  disk_.check_write_back();
  round.lock();
}

bool Writer::prepare_files() {
  FileSet& files = disk_.files();
  if (files.is_prepared()) {
    return true;
  }
  const base::Result<bool> prepared = files.try_prepare();
  if (!prepared) {
    disk_.fail(prepared.error());
    return false;
  }
  if (*prepared) {
    disk_.recover();
    return true;
  }
  const Clock::time_point deadline = lock_deadline_.value_or(Clock::now() + kLockPatience);
  lock_deadline_ = deadline;
  if (Clock::now() >= deadline) {
    disk_.fail(base::Error(base::ErrorCode::Refused,
                           "another process still locks the flash file " + files.locked_path()));
  }
  return false;
}

bool Writer::run_round(const Tuning& tuning) {
  if (disk_.needs_probe()) {
    return false;
  }
  const std::size_t steps = disk_.pages().is_exhausted() ? kUrgentCompactionSteps : 1;
  bool is_compacting = true;
  for (std::size_t i = 0; i < steps && is_compacting; ++i) {
    is_compacting = compactor_.step(tuning);
  }
  collect(tuning);
  disk_.append(batch_);
  refused_rounds_ = commit() ? 0 : refused_rounds_ + 1;
  is_stalled_.store(refused_rounds_ >= kRefusedRoundsMax, std::memory_order_relaxed);
  return is_compacting || batch_.has_overflowed();
}

void Writer::collect(const Tuning& tuning) {
  batch_.clear();
  const std::scoped_lock lock(owners_.mutex);
  const std::size_t count = owners_.members.size();
  ++rounds_;
  for (std::size_t i = 0; i < count; ++i) {
    const Owners::Member& member = owners_.members[(rounds_ + i) % count];
    const std::size_t first = batch_.items().size();
    member.owner->offer(batch_, tuning);
    for (BatchItem& item : batch_.items().subspan(first)) {
      item.owner = member.number;
    }
  }
}

bool Writer::commit() {
  const std::scoped_lock lock(owners_.mutex);
  const std::span<BatchItem> items = batch_.items();
  bool has_refused = false;
  bool has_committed = false;
  for (std::size_t i = 0; i < items.size(); ++i) {
    const BatchItem& item = items[i];
    if (!item.is_written) {
      continue;
    }
    Owner* const owner = owners_.find(item.owner);
    // With few pages, the end of a batch can evict the page that holds its start.
    if (owner == nullptr || !disk_.pages().is_current(item.entry.location) ||
        !owner->commit(i, batch_.key_of(item), batch_.value_of(item), item.entry)) {
      disk_.pages().release(item.entry);
      has_refused = true;
    } else {
      has_committed = true;
    }
  }
  for (const Owners::Member& member : owners_.members) {
    member.owner->end_batch();
  }
  return has_committed || !has_refused;
}

}  // namespace kvferry::flash
