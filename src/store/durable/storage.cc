#include "store/durable/storage.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/durable/engine/tables.h"
#include "store/durable/settlement.h"

namespace kvferry::durable {
namespace {

constexpr std::size_t kBlockCacheShares = kMemoryShares - kOverlayShares - Engine::kWriteBuffers;
/// The CAS counter skips this many values after a crash, because clients may have seen those of
/// lost commits.
constexpr std::uint64_t kCasSkippedAfterCrash = std::uint64_t{1} << 32;
/// Opening an engine writes its logs as tables, and needs this much besides.
constexpr std::size_t kReopenExtraBytes = std::size_t{1} << 20;

base::Error damaged_database(const base::Error& error) {
  const bool is_damaged =
      error.text().starts_with("Corruption") || error.text().find("CURRENT") != std::string::npos;
  return {error.code(), "cannot open the database: " + error.text() +
                            (is_damaged ? "; restore the directory from a backup" : "")};
}

}  // namespace

void note_damage(Shared& shared, std::string_view error_text) {
  if (!shared.is_damaged.exchange(true)) {
    shared.log.write(base::LogLevel::Error, "durable",
                     "its data is damaged, so commands that need the damaged part fail; check the "
                     "disk, and " +
                         shared.damage_remedy(),
                     {{"path", shared.options.path}, {"error", error_text}});
  }
}

base::Result<std::unique_ptr<Storage>> Storage::open(Shared& shared) {
  if (auto loaded = Tables::load_library(); !loaded) {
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
  shared_.gate.close();
  engine_.reset();
  if (mode == Engine::Mode::ReadWrite) {
    if (auto marked = directory_->mark(); !marked) {
      return marked;
    }
  }
  auto opened = Engine::open({.path = directory_->data_path(),
                              .mode = mode,
                              .write_buffer_bytes = share_bytes,
                              .block_cache_bytes = kBlockCacheShares * share_bytes,
                              .compacts_by_itself = !shared_.is_damaged},
                             complete_table);
  // A compaction may hit damage and stop all writes before the journal has reached the tables. In
  // that case, open again without automatic compactions.
  if (!opened && mode == Engine::Mode::ReadWrite && is_damage(opened.error().text()) &&
      !shared_.is_damaged) {
    note_damage(shared_, opened.error().text());
    return open_engine(mode);
  }
  if (!opened) {
    return std::move(opened).error();
  }
  engine_ = std::move(opened).value();
  return {};
}

base::Result<State> Storage::read_state() const {
  std::string bytes;
  auto is_found = engine_->get(kStateKey, bytes, Reach::Disk);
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

/// Checks, without writing, that any damage lies after the last fsync, where a power failure can
/// cause it. This must come first, because a writable engine discards the damaged end of the log
/// for good.
base::Result<void> Storage::inspect() {
  const base::Result<void> whole = open_engine(Engine::Mode::Strict);
  const auto open_for_reading = [this] { return open_engine(Engine::Mode::ReadOnly).has_value(); };
  if (!whole &&
      !(is_damage(whole.error().text()) &&
        (open_for_reading() || directory_->retry_with_trimmed_manifest(open_for_reading)))) {
    return damaged_database(whole.error());
  }
  auto state = read_state();
  if (!state) {
    return std::move(state).error();
  }
  base::Result<void> checked = directory_->check_last_commit(state->commit_number);
  if (checked && !whole) {
    shared_.log.write(base::LogLevel::Warning, "durable",
                      "the end of its log is incomplete, as after a power failure; writes that "
                      "were not synchronised may be lost",
                      {{"path", shared_.options.path}, {"error", whole.error().text()}});
  }
  return checked;
}

base::Result<void> Storage::start() {
  const bool is_new = directory_->is_new();
  if (auto inspected = is_new ? base::Result<void>() : inspect(); !inspected) {
    return inspected;
  }
  base::Result<void> writable =
      open_engine(is_new ? Engine::Mode::Create : Engine::Mode::ReadWrite);
  if (!writable && (is_new || has_room() || !open_engine(Engine::Mode::ReadOnly))) {
    return damaged_database(writable.error());
  }
  auto state = read_state();
  if (!state) {
    return std::move(state).error();
  }
  committed_ = *state;
  // Only an engine that cannot write has left blind writes in its journal.
  if (auto counted = settle_counts(); !counted) {
    return damaged_database(counted.error());
  }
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

base::Result<void> Storage::settle_counts() {
  // Without an engine, no failed batch is at hand, and the counts stay valid as they are.
  if (engine_ != nullptr) {
    auto displaced = displaced_in(engine_->snapshot()->layers(), committed_, Reach::Disk);
    if (!displaced) {
      return std::move(displaced).error();
    }
    committed_ = settled(committed_, *displaced);
    shared_.counts.on_commit(committed_, false);
  }
  return {};
}

Commit Storage::prepare(Overlay* overlay, State& state) const {
  ++state.commit_number;
  Commit commit{.engine = engine_.get(), .state = state};
  commit.batch = std::make_unique<Batch>();
  if (overlay != nullptr) {
    overlay->write_changes(*commit.batch);
    commit.has_blind_writes = overlay->has_blind_writes();
  }
  commit.batch->put(kStateKey, encode_state(state));
  return commit;
}

base::Result<void> Storage::commit_now(Overlay* overlay, State state) {
  Commit commit = prepare(overlay, state);
  commit.calls_fsync = true;
  write_commit(commit, *directory_, shared_);
  repeat_after_damage(commit);
  if (commit.error) {
    return *std::move(commit.error);
  }
  committed_ = state;
  return {};
}

/// Repeats a commit that has failed on damage, with a new engine. That is safe, because after a
/// failed compaction the engine refuses a batch before it writes any of it.
bool Storage::repeat_after_damage(Commit& commit) {
  if (!commit.error || !is_damage(commit.error->text())) {
    return false;
  }
  note_damage(shared_, commit.error->text());
  if (base::Result<void> opened = reopen(); !opened) {
    commit.error = std::move(opened).error();
    return true;
  }
  commit.engine = engine_.get();
  commit.error.reset();
  write_commit(commit, *directory_, shared_);
  return true;
}

bool Storage::has_room() const {
  // The table of a journal with versioned items also gets their version records.
  const bool may_have_versions = shared_.options.is_replica || committed_.has_versioned_items;
  const std::size_t bytes = std::min(shared_.options.memory_bytes / kMemoryShares,
                                     directory_->usage().log_bytes + kReopenExtraBytes);
  return directory_->has_room(may_have_versions ? 2 * bytes : bytes);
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
  // The journal holds everything, so the flush may fail. It is skipped after a failed
  // compaction, because it could wait for ever.
  if (engine_->background_failures() == 0) {
    [[maybe_unused]] const auto flushed = engine_->flush();
  }
  return {};
}

}  // namespace kvferry::durable
