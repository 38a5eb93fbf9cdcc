#include "durable/storage.h"

#include <string>
#include <utility>

#include "durable/rocksdb_api.h"

namespace kvferry::durable {
namespace {

constexpr std::size_t kBlockCacheShares = kMemoryShares - kOverlayShares - Engine::kWriteBuffers;
/// After a crash, clients may have seen CAS values of commits that were lost, but not this many.
constexpr std::uint64_t kCasSkippedAfterCrash = std::uint64_t{1} << 32;

base::Error damaged_database(const base::Error& error) {
  const bool is_damaged =
      error.text().starts_with("Corruption") || error.text().find("CURRENT") != std::string::npos;
  return {error.code(), "cannot open the database: " + error.text() +
                            (is_damaged ? "; restore the directory from a backup" : "")};
}

}  // namespace

base::Result<std::unique_ptr<Storage>> Storage::open(Shared& shared) {
  if (auto loaded = load_rocksdb(); !loaded) {
    return std::move(loaded).error();
  }
  auto directory = Directory::open(shared.options.path);
  if (!directory) {
    return std::move(directory).error();
  }
  std::unique_ptr<Storage> storage(new Storage(shared, std::move(directory).value()));
  if (auto started = storage->start(); !started) {
    return std::move(started).error();
  }
  return storage;
}

base::Result<void> Storage::open_engine(Engine::Mode mode) {
  const std::size_t share_bytes = shared_.options.memory_bytes / kMemoryShares;
  engine_.reset();
  auto opened = Engine::open({.path = directory_->data_path(),
                              .mode = mode,
                              .write_buffer_bytes = share_bytes,
                              .block_cache_bytes = kBlockCacheShares * share_bytes});
  if (!opened) {
    return std::move(opened).error();
  }
  engine_ = std::move(opened).value();
  return {};
}

base::Result<State> Storage::read_state() const {
  std::string bytes;
  auto is_found = engine_->get(kStateKey, bytes);
  if (!is_found) {
    return damaged_database(is_found.error());
  }
  const std::optional<State> state = *is_found ? parse_state(bytes) : std::nullopt;
  if (!state && (*is_found || !directory_->is_new())) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "its state record is missing or malformed; restore a backup");
  }
  return state.value_or(State{});
}

base::Result<void> Storage::start() {
  const bool is_new = directory_->is_new();
  base::Result<void> writable =
      open_engine(is_new ? Engine::Mode::Create : Engine::Mode::ReadWrite);
  if (!writable && (is_new || has_room() || !open_engine(Engine::Mode::ReadOnly))) {
    return damaged_database(writable.error());
  }
  auto state = read_state();
  if (!state) {
    return std::move(state).error();
  }
  if (auto checked = directory_->check_last_commit(state->commit_number); !checked) {
    return checked;
  }
  committed_ = *state;
  committed_.last_cas += committed_.is_closed ? 0 : kCasSkippedAfterCrash;
  committed_.is_closed = false;
  if (writable) {
    writable = commit_now(nullptr, committed_);
  }
  if (is_new) {
    writable = writable ? directory_->finish_creation() : writable;
    if (!writable) {
      return writable;
    }
    shared_.log.write(base::LogLevel::Notice, "durable", "created a new, empty store",
                      {{"path", shared_.options.path}});
  }
  if (!writable) {
    start_error_ = writable.error();
  }
  return {};
}

Commit Storage::prepare(Overlay* overlay, State& state) const {
  ++state.commit_number;
  Commit commit{.engine = engine_.get(), .state = state};
  commit.batch = engine_->make_batch();
  if (overlay != nullptr) {
    overlay->write_changes(*commit.batch);
  }
  commit.batch->put(kStateKey, encode_state(state));
  return commit;
}

base::Result<void> Storage::commit_now(Overlay* overlay, State state) {
  Commit commit = prepare(overlay, state);
  commit.calls_fsync = true;
  write_commit(commit, *directory_, shared_);
  if (commit.error) {
    return *std::move(commit.error);
  }
  committed_ = state;
  return {};
}

bool Storage::has_room() const {
  return directory_->has_room(shared_.options.memory_bytes / kMemoryShares);
}

base::Result<void> Storage::reopen() {
  base::Result<void> opened = open_engine(Engine::Mode::ReadWrite);
  if (!opened) {
    [[maybe_unused]] const base::Result<void> reads = open_engine(Engine::Mode::ReadOnly);
    return opened;
  }
  auto state = read_state();
  if (!state) {
    return std::move(state).error();
  }
  // The disk may have dropped commits that were not synchronised, which the overlay still shows.
  if (state->commit_number < committed_.commit_number) {
    return base::Error(base::ErrorCode::System,
                       "the disk has lost acknowledged writes; check it, and restart kvferry");
  }
  return {};
}

base::Result<void> Storage::finish() {
  State state = committed_;
  state.is_closed = true;
  if (auto written = commit_now(nullptr, state); !written) {
    return written;
  }
  return engine_->flush();
}

}  // namespace kvferry::durable
