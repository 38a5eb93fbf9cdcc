#include "store/durable/engine/engine.h"

#include <algorithm>
#include <chrono>
#include <pthread.h>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/base/number_text.h"

namespace kvferry::durable {
namespace {

/// From this size on, a batch's write-back starts early, and overlaps its insertion into the
/// buffer. For a smaller batch the extra system call costs more than it saves.
constexpr std::size_t kOverlappedBatchBytesMin = std::size_t{16} << 10;
/// A flush starts to load the entry that lies this far ahead into the CPU cache.
constexpr std::size_t kTableLookAhead = 8;

/// Returns the entries of one buffer in key order.
std::vector<const Entry*> sorted_entries(const Layers& layers) {
  std::vector<const Entry*> entries;
  BufferCursor cursor(layers, {});
  while (const Entry* const entry = cursor.next()) {
    entries.push_back(entry);
  }
  return entries;
}

/// Returns the last change of each key, in key order.
std::vector<Change> sorted_changes(const Batch& batch) {
  std::vector<Change> changes;
  std::string_view rest = batch.changes();
  while (const std::optional<Change> change = take_change(rest)) {
    changes.push_back(*change);
  }
  std::ranges::stable_sort(changes, {}, &Change::key);
  const auto same_key = [](const Change& one, const Change& other) { return one.key == other.key; };
  changes.erase(changes.begin(), std::unique(changes.rbegin(), changes.rend(), same_key).base());
  return changes;
}

/// Passes `visit` the changes for a new table file. Those of `more` override the entries.
void list_table(std::span<const KeyRange> removed, std::span<const Entry* const> entries,
                std::span<const Change> more, const Tables::ChangeVisitor& visit) {
  for (const KeyRange& range : removed) {
    visit({Change::Kind::RemoveRange, range.begin, range.end});
  }
  const auto pass = [&](const Change& change) {
    const auto holds_key = [&change](const KeyRange& range) { return range.contains(change.key); };
    if (std::ranges::none_of(removed, holds_key)) {
      visit(change);
    }
  };
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const Entry& entry = *entries[i];
    prefetch_content(*entries[std::min(i + kTableLookAhead, entries.size() - 1)]);
    for (; !more.empty() && more.front().key < entry.key(); more = more.subspan(1)) {
      pass(more.front());
    }
    if (more.empty() || more.front().key != entry.key()) {
      pass({entry.kind == Entry::Kind::Present ? Change::Kind::Put : Change::Kind::Remove,
            entry.key(), entry.value()});
    }
  }
  std::ranges::for_each(more, pass);
}

}  // namespace

base::Result<std::unique_ptr<Engine>> Engine::open(const Options& options,
                                                   TableCompleter complete_table) {
  auto tables = Tables::open(options);
  if (!tables) {
    return std::move(tables).error();
  }
  std::unique_ptr<Engine> engine(
      new Engine(options, std::move(tables).value(), std::move(complete_table)));
  if (auto recovered = engine->recover(options); !recovered) {
    return std::move(recovered).error();
  }
  return engine;
}

Engine::Engine(const Options& options, std::unique_ptr<Tables> tables,
               TableCompleter complete_table)
    : buffer_bytes_(options.write_buffer_bytes),
      tables_(std::move(tables)),
      complete_table_(std::move(complete_table)),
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
    if (calls_fsync) {
      journal_.fill_ahead(sizeof(RecordHead) + batch.changes().size());
    }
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
  if (auto ended = remember(journal_.end_file()); !ended) {
    return ended;
  }
  Batch position;
  position.put(kFlushedSequenceKey, std::to_string(sequence_));
  active_->add(sequence_, position.changes());
  active_->freeze();
  active_ = std::make_shared<WriteBuffer>();
  publish([this](Layers& layers) {
    // Readers would lose a frozen buffer that is not in a table yet.
    KVF_DCHECK(layers.frozen == nullptr && flushed_sequence_ == frozen_sequence_);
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
  Layers frozen = snapshot()->layers();
  // A table holds only committed batches, and its journal file is removed afterwards.
  KVF_DCHECK(frozen.frozen != nullptr && sequence <= frozen.sequence);
  frozen.sequence = sequence;
  frozen.active = std::exchange(frozen.frozen, nullptr);
  const std::vector<const Entry*> entries = sorted_entries(frozen);
  Batch more;
  base::Result<void> added =
      complete_table_ ? complete_table_(frozen, entries, more) : base::Result<void>();
  frozen.tables.reset();  // The view would keep dead data through the wait for compactions.
  if (added) {
    const std::vector<Change> changes = sorted_changes(more);
    added = tables_->add([&](const Tables::ChangeVisitor& visit) {
      list_table(frozen.active->removed_ranges(), entries, changes, visit);
    });
  }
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
