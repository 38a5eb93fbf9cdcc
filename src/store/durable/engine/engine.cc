#include "store/durable/engine/engine.h"

#include <algorithm>
#include <chrono>
#include <pthread.h>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"

namespace kvferry::durable {
namespace {

/// From this size on, a batch's write-back starts early, and overlaps its insertion into the
/// buffer. For a smaller batch the extra system call costs more than it saves.
constexpr std::size_t kOverlappedBatchBytesMin = std::size_t{16} << 10;

/// Passes `visit` the changes for a new table file. `layers` must consist of one buffer.
void list_table(const Layers& layers, const Tables::ChangeVisitor& visit) {
  const std::vector<KeyRange>& removed = layers.active->removed_ranges();
  for (const KeyRange& range : removed) {
    visit({Change::Kind::RemoveRange, range.begin, range.end});
  }
  BufferCursor cursor(layers, {});
  while (const Entry* const entry = cursor.next()) {
    const auto holds_key = [entry](const KeyRange& range) { return range.contains(entry->key()); };
    if (std::ranges::none_of(removed, holds_key)) {
      visit({entry->kind == Entry::Kind::Present ? Change::Kind::Put : Change::Kind::Remove,
             entry->key(), entry->value()});
    }
  }
}

}  // namespace

base::Result<std::unique_ptr<Engine>> Engine::open(const Options& options) {
  auto tables = Tables::open(options);
  if (!tables) {
    return std::move(tables).error();
  }
  std::unique_ptr<Engine> engine(new Engine(options, std::move(tables).value()));
  if (auto recovered = engine->recover(options); !recovered) {
    return std::move(recovered).error();
  }
  return engine;
}

Engine::Engine(const Options& options, std::unique_ptr<Tables> tables)
    : buffer_bytes_(options.write_buffer_bytes),
      tables_(std::move(tables)),
      journal_(options.path) {}

Engine::~Engine() {
  if (compaction_.valid()) {
    tables_->cancel_compactions();
    compaction_.wait();
  }
  if (flusher_.joinable()) {
    {
      const std::lock_guard lock(mutex_);
      should_stop_ = true;
    }
    flush_changes_.notify_all();
    flusher_.join();
  }
}

base::Result<void> Engine::recover(const Options& options) {
  std::string flushed = "0";
  if (auto found = tables_->view()->get(kFlushedSequenceKey, flushed, Reach::Disk); !found) {
    return std::move(found).error();
  }
  if (!base::read_number(flushed, sequence_)) {
    return base::Error(base::ErrorCode::System, "Corruption: the journal's position is malformed");
  }
  flushed_sequence_ = frozen_sequence_ = sequence_;
  auto is_whole = journal_.replay(
      sequence_, [this](std::string_view changes) { active_->add(++sequence_, changes); });
  if (!is_whole) {
    return std::move(is_whole).error();
  }
  if (!*is_whole && options.mode == Mode::Strict) {
    return base::Error(base::ErrorCode::System, "Corruption: the journal breaks off after record " +
                                                    std::to_string(sequence_));
  }
  snapshot_ = std::make_shared<const Snapshot>(
      Layers{.sequence = sequence_, .active = active_, .tables = tables_->view()});
  if (!options.writes()) {
    error_.emplace(base::ErrorCode::Refused, "the database is open only for reading");
    return {};
  }
  flusher_ = std::thread([this] { run_flushes(); });
  const base::Result<void> moved = flush();
  // Remove all journal files, because new batches could reuse the numbers of those that follow a
  // damaged record.
  return moved ? journal_.remove_through(UINT64_MAX) : moved;
}

std::shared_ptr<const Snapshot> Engine::snapshot() const {
  const std::lock_guard lock(mutex_);
  return snapshot_;
}

template <typename Edit>
void Engine::publish(const Edit& edit) {
  // The old snapshot is destroyed after the unlock, because it may free a buffer.
  std::shared_ptr<const Snapshot> replaced;
  const std::lock_guard lock(mutex_);
  Layers layers = snapshot_->layers();
  edit(layers);
  replaced = std::exchange(snapshot_, std::make_shared<const Snapshot>(std::move(layers)));
}

base::Result<void> Engine::status() const {
  const std::lock_guard lock(mutex_);
  return error_ ? base::Result<void>(*error_) : base::Result<void>();
}

base::Result<void> Engine::remember(base::Result<void> result) {
  if (!result) {
    const std::lock_guard lock(mutex_);
    error_ = error_.value_or(result.error());
    flush_changes_.notify_all();
  }
  return result;
}

base::Result<void> Engine::prepare_write() {
  base::Result<void> step = status();
  if (step && tables_->background_failures() != 0) {
    step = tables_->check_writable();
  }
  return step && active_->used_bytes() >= buffer_bytes_ ? freeze() : step;
}

base::Result<void> Engine::write(const Batch& batch, bool calls_fsync) {
  const std::lock_guard lock(write_mutex_);
  base::Result<void> step = prepare_write();
  if (step) {
    step = journal_.append(sequence_ + 1, batch.changes());
  }
  if (step) {
    if (calls_fsync && batch.changes().size() >= kOverlappedBatchBytesMin) {
      journal_.start_sync();
    }
    active_->add(sequence_ + 1, batch.changes());
    step = calls_fsync ? journal_.sync() : step;
  }
  if (step) {
    publish([this](Layers& layers) { layers.sequence = ++sequence_; });
  }
  return remember(std::move(step));
}

base::Result<void> Engine::sync() {
  const std::lock_guard lock(write_mutex_);
  const base::Result<void> before = status();
  return before ? remember(journal_.sync()) : before;
}

/// Hands the active buffer to the flusher. REQUIRES: `write_mutex_` is locked.
base::Result<void> Engine::freeze() {
  if (auto flushed = await_flush(frozen_sequence_); !flushed || sequence_ == frozen_sequence_) {
    return flushed;
  }
  Batch position;
  position.put(kFlushedSequenceKey, std::to_string(sequence_));
  active_->add(sequence_, position.changes());
  active_->freeze();
  active_ = std::make_shared<WriteBuffer>();
  journal_.end_file();
  publish([this](Layers& layers) {
    layers.frozen = std::exchange(layers.active, active_);
    frozen_sequence_ = sequence_;
  });
  flush_changes_.notify_all();
  return {};
}

base::Result<void> Engine::await_flush(std::uint64_t sequence) {
  {
    std::unique_lock lock(mutex_);
    flush_changes_.wait(lock, [&] { return flushed_sequence_ >= sequence || error_; });
  }
  return status();
}

base::Result<void> Engine::flush() {
  std::unique_lock lock(write_mutex_);
  const std::uint64_t sequence = sequence_;
  const base::Result<void> frozen = freeze();
  lock.unlock();
  return frozen ? await_flush(sequence) : frozen;
}

base::Result<void> Engine::flush_frozen(std::uint64_t sequence) {
  const Layers frozen{.sequence = sequence, .active = snapshot()->layers().frozen};
  auto added = tables_->add([&](const Tables::ChangeVisitor& visit) { list_table(frozen, visit); });
  if (!added) {
    return added;
  }
  publish([view = tables_->view()](Layers& layers) {
    layers.frozen.reset();
    layers.tables = view;
  });
  return journal_.remove_through(sequence);
}

void Engine::run_flushes() {
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-flush"));
  std::unique_lock lock(mutex_);
  for (;;) {
    flush_changes_.wait(lock,
                        [this] { return should_stop_ || flushed_sequence_ != frozen_sequence_; });
    if (should_stop_) {
      return;
    }
    const std::uint64_t sequence = frozen_sequence_;
    lock.unlock();
    const base::Result<void> flushed = flush_frozen(sequence);
    lock.lock();
    flush_changes_.notify_all();
    if (!flushed) {
      error_ = error_.value_or(flushed.error());
      ++failed_flushes_;
      return;
    }
    flushed_sequence_ = sequence;
  }
}

base::Result<void> Engine::drop_files(const KeyRange& range) {
  ++drop_count_;
  return tables_->drop_files(range);
}

base::Result<void> Engine::checkpoint(const std::string& path) {
  const base::Result<void> flushed = flush();
  return flushed ? tables_->checkpoint(path) : flushed;
}

void Engine::start_compaction() {
  KVF_CHECK(!is_compacting());
  compaction_ = std::async(std::launch::async, [this] {
    if (flush()) {
      tables_->compact();
    } else {
      ++failed_flushes_;
    }
  });
}

bool Engine::is_compacting() const {
  return compaction_.valid() &&
         compaction_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

bool Engine::is_rewriting() const {
  std::unique_lock lock(mutex_);
  const bool is_flushing = flushed_sequence_ != frozen_sequence_ && !error_;
  lock.unlock();
  return is_flushing || tables_->is_compacting();
}

}  // namespace kvferry::durable
