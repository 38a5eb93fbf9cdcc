#include "store/durable/committer.h"

#include <chrono>
#include <pthread.h>
#include <utility>

#include "core/base/check.h"
#include "core/base/clock.h"

namespace kvferry::durable {

void write_commit(Commit& commit, const Directory& directory, Shared& shared) {
  const base::SteadyTime begin = std::chrono::steady_clock::now();
  // Under a relaxed policy, the quick commits between two slow fsyncs must not hide them.
  if (commit.calls_fsync) {
    shared.disk.begin_commit(begin);
  }
  base::Result<void> written = directory.check_present();
  if (written) {
    written = commit.batch != nullptr ? commit.engine->write(*commit.batch, commit.calls_fsync)
                                      : commit.engine->sync();
  }
  const auto taken =
      std::chrono::duration_cast<base::Micros>(std::chrono::steady_clock::now() - begin);
  if (commit.calls_fsync) {
    shared.disk.end_commit(begin + taken);
  }
  if (!written) {
    commit.error = std::move(written).error();
    return;
  }
  if (commit.calls_fsync) {
    directory.note_commit(commit.state.commit_number);
  }
  // A crash could otherwise undo the flush that has hidden these keys, but not their removal.
  KVF_DCHECK(commit.reclaimed.empty() || commit.calls_fsync);
  for (const KeyRange& range : commit.reclaimed) {
    // An error is ignored: if the disk is at fault, the next commit fails too and reports it.
    [[maybe_unused]] const base::Result<void> dropped = commit.engine->drop_files(range);
  }
  shared.counts.on_commit(commit.state, commit.has_blind_writes);
  const std::lock_guard lock(shared.mutex);
  DurableStats& figures = shared.figures;
  if (commit.batch != nullptr) {
    ++figures.commits;
    figures.committed_bytes += commit.batch->changes().size();
  }
  if (commit.calls_fsync) {
    ++figures.fsyncs;
    figures.fsync_micros += static_cast<std::uint64_t>(taken.count());
  }
}

void warn_of_slow_disk(Shared& shared, base::SteadyTime now) {
  const base::Millis slow = shared.disk.slow_time(now);
  if (slow.count() != 0 && shared.disk.claim_warning(now)) {
    shared.log.write(base::LogLevel::Warning, "durable",
                     "the disk is slow, so writes wait; check its load and its health",
                     {{"path", shared.options.path}, {"commit_ms", std::to_string(slow.count())}});
  }
}

Committer::Committer(const Directory& directory, Shared& shared)
    : directory_(directory), shared_(shared), thread_([this] { run(); }) {}

Committer::~Committer() {
  KVF_CHECK(is_idle_);
  {
    const std::lock_guard lock(mutex_);
    should_stop_ = true;
  }
  wakes_.notify_one();
  thread_.join();
}

void Committer::start(Commit commit) {
  keep(std::move(commit));
  {
    const std::lock_guard lock(mutex_);
    has_commit_ = true;
  }
  wakes_.notify_one();
}

void Committer::keep(Commit commit) {
  KVF_CHECK(is_idle_);
  is_idle_ = false;
  commit_ = std::move(commit);
}

Commit Committer::take() {
  KVF_CHECK(is_done());
  is_done_.store(false, std::memory_order_relaxed);
  is_idle_ = true;
  return std::exchange(commit_, {});
}

void Committer::run() {
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-commit"));
  for (;;) {
    {
      std::unique_lock lock(mutex_);
      if (!wakes_.wait_for(lock, kHungCommitTime, [this] { return has_commit_ || should_stop_; })) {
        lock.unlock();
        warn_of_slow_disk(shared_, std::chrono::steady_clock::now());
        continue;
      }
      if (!std::exchange(has_commit_, false)) {
        return;
      }
    }
    write();
    shared_.wakes_executor.notify_one();
  }
}

void Committer::write() {
  write_commit(commit_, directory_, shared_);
  if (!commit_.error) {
    finish_jobs(commit_.jobs);
    commit_.jobs.clear();
  }
  const std::lock_guard lock(shared_.mutex);
  is_done_.store(true, std::memory_order_release);
}

}  // namespace kvferry::durable
