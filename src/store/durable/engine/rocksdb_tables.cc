// Implements Tables with the C interface of RocksDB.
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <sys/stat.h>
#include <thread>
#include <type_traits>
#include <unistd.h>
#include <vector>

#include "core/base/number_text.h"
#include "core/net/socket.h"
#include "store/durable/engine/rocksdb_api.h"
#include "store/durable/engine/tables.h"

namespace kvferry::durable {
namespace {

constexpr std::chrono::seconds kReaderWaitMax{5};
constexpr std::chrono::milliseconds kReaderPollInterval{1};

template <typename Object>
using RocksPtr = std::unique_ptr<Object, void (*)(Object*)>;

/// Converts and frees the message that a function of RocksDB has left, which is null on success.
base::Result<void> result_of(const RocksApi& api, char* message) {
  if (message == nullptr) {
    return {};
  }
  base::Error error(base::ErrorCode::System, message);
  api.free(message);
  return error;
}

/// By default RocksDB counts every key comparison in thread-local storage, which nothing reads.
void disable_thread_counters(const RocksApi& api) {
  api.set_perf_level(rocksdb_disable);
}

/// A lookup searches every file that no compaction has merged yet. Those files are small, so their
/// filters and indexes are not partitioned, which makes the search faster.
constexpr const char* kNewFileOptions =
    "compression=kNoCompression;block_based_table_factory={no_block_cache=true;format_version=5;"
    "filter_policy=bloomfilter:10:false;block_restart_interval=4}";

std::string options_text(const Tables::Options& options) {
  // Indexes and filters are partitioned and cached, so that memory does not grow with the data.
  // Preallocation is off, because it takes space that a SpaceAccount does not see.
  // The first level grows with the write buffers, so that a few small files do not cause a rewrite
  // of all data.
  constexpr std::size_t kBuffersPerFirstLevel = 8;
  return fmt::format(
      "create_if_missing={};paranoid_checks=true;wal_recovery_mode={};"
      "disable_auto_compactions={};allow_fallocate=false;info_log_level=HEADER_LEVEL;"
      "max_open_files={};table_cache_numshardbits=2;max_file_opening_threads=1;"
      "max_background_jobs=2;max_bgerror_resume_count=0;bytes_per_sync=1048576;"
      "stats_dump_period_sec=0;stats_persist_period_sec=0;max_manifest_file_size=67108864;"
      "write_buffer_size={};max_bytes_for_level_base={};"
      "level_compaction_dynamic_level_bytes=true;target_file_size_multiplier=2;"
      "compression=kNoCompression;bottommost_compression=kLZ4Compression;"
      "block_based_table_factory={{block_cache={{capacity={};num_shard_bits=1}};"
      "filter_policy=bloomfilter:10:false;format_version=5;index_type=kTwoLevelIndexSearch;"
      "partition_filters=true;cache_index_and_filter_blocks=true;"
      "pin_l0_filter_and_index_blocks_in_cache=true}}",
      options.mode == Tables::Mode::Create,
      options.mode == Tables::Mode::Strict ? "kAbsoluteConsistency" : "kPointInTimeRecovery",
      !options.compacts_by_itself, options.open_files_max, options.write_buffer_bytes,
      kBuffersPerFirstLevel * options.write_buffer_bytes, options.block_cache_bytes);
}

/// Reads a new table back into the page cache. RocksDB's file writer evicts its output, although
/// that is the most recent data.
void load_into_page_cache(const std::string& path) {
  constexpr std::size_t kStepBytes = std::size_t{64} << 10;
  const net::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::vector<char> ignored(kStepBytes);
  while (file.is_set() && ::read(file.get(), ignored.data(), ignored.size()) > 0) {
  }
}

using Family = rocksdb_column_family_handle_t;

class TablesView final : public Source {
 public:
  TablesView(const RocksApi& api, rocksdb_t* handle, Family* family)
      : api_(api), handle_(handle), family_(family) {
    constexpr int kBlockCacheTier = 1;
    api.readoptions_set_read_tier(memory_options_.get(), kBlockCacheTier);
  }
  ~TablesView() override { api_.release_snapshot(handle_, snapshot_); }
  TablesView(const TablesView&) = delete;
  TablesView& operator=(const TablesView&) = delete;

  base::Result<bool> get(std::string_view key, std::string& value, Reach reach) const override;
  void get_each(std::span<const std::string_view> keys, const FoundVisitor& visit) const override;
  base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const override;
  std::uint64_t disk_bytes(const KeyRange& range) const override;

 private:
  RocksPtr<rocksdb_readoptions_t> make_options() const {
    RocksPtr<rocksdb_readoptions_t> options(api_.readoptions_create(), api_.readoptions_destroy);
    api_.readoptions_set_snapshot(options.get(), snapshot_);
    return options;
  }

  const RocksApi& api_;
  rocksdb_t* handle_;
  Family* family_;
  const rocksdb_snapshot_t* snapshot_ = api_.create_snapshot(handle_);
  RocksPtr<rocksdb_readoptions_t> disk_options_ = make_options();
  RocksPtr<rocksdb_readoptions_t> memory_options_ = make_options();
};

base::Result<bool> TablesView::get(std::string_view key, std::string& value, Reach reach) const {
  disable_thread_counters(api_);
  char* message = nullptr;
  const RocksPtr<rocksdb_pinnableslice_t> found(
      api_.get_pinned(handle_, (reach == Reach::Disk ? disk_options_ : memory_options_).get(),
                      key.data(), key.size(), &message),
      api_.pinnableslice_destroy);
  if (message != nullptr) {
    return result_of(api_, message).error();
  }
  if (found == nullptr) {
    return false;
  }
  std::size_t size = 0;
  const char* const bytes = api_.pinnableslice_value(found.get(), &size);
  // RocksDB 7 reports an empty value if it would have to open a table to find the key.
  if (size == 0 && reach == Reach::Memory) {
    return base::Error(base::ErrorCode::Refused, "the read needs the disk");
  }
  value.assign(bytes, size);
  return true;
}

/// The blocks stay out of the cache, because the keys have just been overwritten.
void TablesView::get_each(std::span<const std::string_view> keys, const FoundVisitor& visit) const {
  constexpr std::size_t kBatchKeys = 32;  // RocksDB shares its work among this many keys.
  disable_thread_counters(api_);
  const RocksPtr<rocksdb_readoptions_t> options = make_options();
  api_.readoptions_set_fill_cache(options.get(), 0);
  // All values of a batch are in memory at once, so its size follows the largest value so far.
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  std::size_t largest_bytes = 0;
  for (std::size_t first = 0, count = 0; first < keys.size(); first += count) {
    const std::size_t fitting = (kBatchBytes / (largest_bytes + 1)) + 1;
    count = std::min({kBatchKeys, fitting, first + 1, keys.size() - first});
    std::array<const char*, kBatchKeys> starts{};
    std::array<std::size_t, kBatchKeys> sizes{};
    for (std::size_t i = 0; i < count; ++i) {
      starts[i] = keys[first + i].data();
      sizes[i] = keys[first + i].size();
    }
    std::array<rocksdb_pinnableslice_t*, kBatchKeys> values{};
    std::array<char*, kBatchKeys> messages{};
    api_.batched_multi_get_cf(handle_, options.get(), family_, count, starts.data(), sizes.data(),
                              values.data(), messages.data(), false);
    for (std::size_t i = 0; i < count; ++i) {
      const RocksPtr<rocksdb_pinnableslice_t> value(values[i], api_.pinnableslice_destroy);
      if (messages[i] != nullptr) {
        visit(first + i, result_of(api_, messages[i]).error());
      } else if (value == nullptr) {
        visit(first + i, std::optional<std::string_view>());
      } else {
        std::size_t size = 0;
        const char* const bytes = api_.pinnableslice_value(value.get(), &size);
        largest_bytes = std::max(largest_bytes, size);
        visit(first + i, std::optional(std::string_view(bytes, size)));
      }
    }
  }
}

base::Result<void> TablesView::scan(const KeyRange& range, const PairVisitor& visit) const {
  const RocksPtr<rocksdb_readoptions_t> options = make_options();
  api_.readoptions_set_fill_cache(options.get(), 0);
  api_.readoptions_set_iterate_upper_bound(options.get(), range.end.data(), range.end.size());
  const RocksPtr<rocksdb_iterator_t> cursor(api_.create_iterator(handle_, options.get()),
                                            api_.iter_destroy);
  api_.iter_seek(cursor.get(), range.begin.data(), range.begin.size());
  for (; api_.iter_valid(cursor.get()) != 0; api_.iter_next(cursor.get())) {
    std::size_t key_bytes = 0;
    std::size_t value_bytes = 0;
    const char* const key = api_.iter_key(cursor.get(), &key_bytes);
    const char* const value = api_.iter_value(cursor.get(), &value_bytes);
    if (!visit({key, key_bytes}, {value, value_bytes})) {
      break;
    }
  }
  char* message = nullptr;
  api_.iter_get_error(cursor.get(), &message);
  return result_of(api_, message);
}

std::uint64_t TablesView::disk_bytes(const KeyRange& range) const {
  const char* const begin = range.begin.data();
  const char* const end = range.end.data();
  const std::size_t begin_bytes = range.begin.size();
  const std::size_t end_bytes = range.end.size();
  std::uint64_t bytes = 0;
  char* message = nullptr;
  api_.approximate_sizes(handle_, 1, &begin, &begin_bytes, &end, &end_bytes, &bytes, &message);
  return result_of(api_, message) ? bytes : 0;  // The scan reports an unreadable table.
}

class RocksTables final : public Tables {
 public:
  RocksTables(const RocksApi& api, rocksdb_t* handle, Family* family,
              rocksdb_options_t* file_options, std::string path)
      : api_(api),
        handle_(handle),
        family_(family),
        file_options_(file_options),
        new_file_path_(std::move(path)) {}
  ~RocksTables() override;
  RocksTables(const RocksTables&) = delete;
  RocksTables& operator=(const RocksTables&) = delete;

  std::shared_ptr<const Source> view() const override;
  base::Result<void> add(const SortedChanges& changes) override;
  base::Result<void> check_writable() override;
  base::Result<void> drop_files(const KeyRange& range) override;
  base::Result<void> checkpoint(const std::string& path) override;
  void compact() override;
  void remove_obsolete_files() override;
  void cancel_compactions() override;

 private:
  base::Result<void> write_new_file(const SortedChanges& changes) const;
  base::Result<void> ingest_new_file();
  base::Result<void> write_through_log(const SortedChanges& changes);
  std::uint64_t property(const char* name) const override;

  const RocksApi& api_;
  rocksdb_t* handle_;
  Family* family_;
  rocksdb_options_t* file_options_;
  const std::string new_file_path_;
};

RocksTables::~RocksTables() {
  api_.column_family_handle_destroy(family_);
  api_.close(handle_);
  api_.options_destroy(file_options_);
}

std::shared_ptr<const Source> RocksTables::view() const {
  return std::make_shared<const TablesView>(api_, handle_, family_);
}

base::Result<void> RocksTables::add(const SortedChanges& changes) {
  // After a crash, the name may still be a link to a live table, which must not be overwritten.
  if (::unlink(new_file_path_.c_str()) != 0 && errno != ENOENT) {
    const int number = errno;
    return base::Error::from_errno("IO error: cannot delete " + new_file_path_, number);
  }
  base::Result<void> step = check_writable();
  if (step) {
    step = write_new_file(changes);
  }
  if (step) {
    load_into_page_cache(new_file_path_);
    step = ingest_new_file();
  }
  static_cast<void>(::unlink(new_file_path_.c_str()));
  remove_obsolete_files();
  // Ingestion reads older tables, and fails if one is damaged. The changes then go through
  // RocksDB's log instead.
  return !step && is_damage(step.error().text()) ? write_through_log(changes) : step;
}

base::Result<void> RocksTables::write_new_file(const SortedChanges& changes) const {
  const RocksPtr<rocksdb_envoptions_t> options(api_.envoptions_create(), api_.envoptions_destroy);
  const RocksPtr<rocksdb_sstfilewriter_t> writer(
      api_.sstfilewriter_create(options.get(), file_options_), api_.sstfilewriter_destroy);
  char* message = nullptr;
  api_.sstfilewriter_open(writer.get(), new_file_path_.c_str(), &message);
  changes([&](const Change& change) {
    if (message != nullptr) {
      return;
    }
    const auto& [kind, key, value] = change;
    if (kind == Change::Kind::Remove) {
      api_.sstfilewriter_delete(writer.get(), key.data(), key.size(), &message);
    } else {
      const auto append =
          kind == Change::Kind::Put ? api_.sstfilewriter_put : api_.sstfilewriter_delete_range;
      append(writer.get(), key.data(), key.size(), value.data(), value.size(), &message);
    }
  });
  if (message == nullptr) {
    api_.sstfilewriter_finish(writer.get(), &message);
  }
  return result_of(api_, message);
}

base::Result<void> RocksTables::ingest_new_file() {
  const RocksPtr<rocksdb_ingestexternalfileoptions_t> options(
      api_.ingestexternalfileoptions_create(), api_.ingestexternalfileoptions_destroy);
  api_.ingestexternalfileoptions_set_move_files(options.get(), 1);
  const char* const path = new_file_path_.c_str();
  char* message = nullptr;
  api_.ingest_external_file(handle_, &path, 1, options.get(), &message);
  return result_of(api_, message);
}

base::Result<void> RocksTables::write_through_log(const SortedChanges& changes) {
  const RocksPtr<rocksdb_writebatch_t> batch(api_.writebatch_create(), api_.writebatch_destroy);
  changes([&](const Change& change) {
    const auto& [kind, key, value] = change;
    if (kind == Change::Kind::Remove) {
      api_.writebatch_delete(batch.get(), key.data(), key.size());
    } else {
      const auto append =
          kind == Change::Kind::Put ? api_.writebatch_put : api_.writebatch_delete_range;
      append(batch.get(), key.data(), key.size(), value.data(), value.size());
    }
  });
  const RocksPtr<rocksdb_writeoptions_t> options(api_.writeoptions_create(),
                                                 api_.writeoptions_destroy);
  api_.writeoptions_set_sync(options.get(), 1);
  char* message = nullptr;
  api_.write(handle_, options.get(), batch.get(), &message);
  return result_of(api_, message);
}

/// Makes an empty write, to which RocksDB applies its back-pressure and reports its errors.
base::Result<void> RocksTables::check_writable() {
  const RocksPtr<rocksdb_writebatch_t> empty(api_.writebatch_create(), api_.writebatch_destroy);
  const RocksPtr<rocksdb_writeoptions_t> options(api_.writeoptions_create(),
                                                 api_.writeoptions_destroy);
  api_.writeoptions_disable_WAL(options.get(), 1);
  char* message = nullptr;
  api_.write(handle_, options.get(), empty.get(), &message);
  return result_of(api_, message);
}

base::Result<void> RocksTables::drop_files(const KeyRange& range) {
  char* message = nullptr;
  api_.delete_file_in_range(handle_, range.begin.data(), range.begin.size(), range.end.data(),
                            range.end.size(), &message);
  return result_of(api_, message);
}

base::Result<void> RocksTables::checkpoint(const std::string& path) {
  char* message = nullptr;
  const RocksPtr<rocksdb_checkpoint_t> maker(api_.checkpoint_object_create(handle_, &message),
                                             api_.checkpoint_object_destroy);
  if (message == nullptr) {
    api_.checkpoint_create(maker.get(), path.c_str(), 0, &message);
  }
  return result_of(api_, message);
}

void RocksTables::compact() {
  // A reader that still has an earlier view would keep the dead data alive, and the store would
  // then take that data for live. Only the engine's present view lasts, so the others end soon.
  // A running compaction may have begun under such a view, and this one would skip its output.
  const auto deadline = std::chrono::steady_clock::now() + kReaderWaitMax;
  while ((property("rocksdb.num-snapshots") > 1 || is_compacting()) &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kReaderPollInterval);
  }
  constexpr unsigned char kRewriteLastLevelOnce = 3;  // RocksDB's kForceOptimized.
  const RocksPtr<rocksdb_compactoptions_t> options(api_.compactoptions_create(),
                                                   api_.compactoptions_destroy);
  api_.compactoptions_set_bottommost_level_compaction(options.get(), kRewriteLastLevelOnce);
  api_.compactoptions_set_exclusive_manual_compaction(options.get(), 0);
  api_.compact_range_opt(handle_, options.get(), nullptr, 0, nullptr, 0);
}

/// Disables and enables file deletions, which makes RocksDB look for obsolete files.
void RocksTables::remove_obsolete_files() {
  char* message = nullptr;
  api_.disable_file_deletions(handle_, &message);
  [&](auto enable) {
    // Before RocksDB 9, a flag decides whether the call overrides a checkpoint's ban too.
    if constexpr (std::is_invocable_v<decltype(enable), rocksdb_t*, char**>) {
      enable(handle_, &message);
    } else {
      enable(handle_, 0, &message);
    }
  }(api_.enable_file_deletions);
  api_.free(message);
}

void RocksTables::cancel_compactions() {
  // The first call stops a running compaction, and the second ends its wait for a flush.
  api_.disable_manual_compaction(handle_);
  api_.cancel_all_background_work(handle_, 0);
}

std::uint64_t RocksTables::property(const char* name) const {
  char* const text = api_.property_value(handle_, name);
  const std::uint64_t value = text == nullptr ? 0 : base::leading_number(text);
  api_.free(text);
  return value;
}

/// RocksDB insists on a log file, and builds of version 7 with assertions, such as Debian's, abort
/// if they cannot write to it. At HEADER_LEVEL it writes only while it opens, so the file goes into
/// a short-lived directory that has been found to have room, if possible in memory.
base::Result<std::string> make_log_directory(const std::string& data_path) {
  constexpr off_t kLogBytesMax = off_t{256} << 10;
  int number = 0;
  for (std::string path : {std::string("/dev/shm/kvferry-log.XXXXXX"), data_path + "-log.XXXXXX"}) {
    if (::mkdtemp(path.data()) == nullptr) {
      number = errno;
      continue;
    }
    const std::string trial_path = path + "/trial";
    const net::Fd trial(
        ::open(trial_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
    number = trial.is_set() ? ::posix_fallocate(trial.get(), 0, kLogBytesMax) : errno;
    static_cast<void>(::unlink(trial_path.c_str()));
    if (number == 0) {
      return path;
    }
    static_cast<void>(::rmdir(path.c_str()));
  }
  return base::Error::from_errno("IO error: cannot write beside " + data_path, number);
}

}  // namespace

base::Result<void> Tables::load_library() {
  if (auto loaded = load_rocksdb(); !loaded) {
    return std::move(loaded).error();
  }
  return {};
}

base::Result<std::unique_ptr<Tables>> Tables::open(const Options& options) {
  auto loaded = load_rocksdb();
  if (!loaded) {
    return std::move(loaded).error();
  }
  const RocksApi& api = **loaded;
  const RocksPtr<rocksdb_options_t> defaults(api.options_create(), api.options_destroy);
  RocksPtr<rocksdb_options_t> for_files(api.options_create(), api.options_destroy);
  const RocksPtr<rocksdb_options_t> chosen(api.options_create(), api.options_destroy);
  char* message = nullptr;
  api.get_options_from_string(defaults.get(), options_text(options).c_str(), chosen.get(),
                              &message);
  api.get_options_from_string(defaults.get(), kNewFileOptions, for_files.get(), &message);
  rocksdb_t* handle = nullptr;
  // Only these forms of opening give the handle of the column family, which get_each() needs.
  Family* family = nullptr;
  const char* family_name = "default";
  const rocksdb_options_t* family_options = chosen.get();
  if (message == nullptr && !options.writes()) {
    handle = api.open_for_read_only_column_families(
        chosen.get(), options.path.c_str(), 1, &family_name, &family_options, &family, 0, &message);
  } else if (message == nullptr) {
    auto log_directory = make_log_directory(options.path);
    if (!log_directory) {
      return std::move(log_directory).error();
    }
    api.options_set_db_log_dir(chosen.get(), log_directory->c_str());
    handle = api.open_column_families(chosen.get(), options.path.c_str(), 1, &family_name,
                                      &family_options, &family, &message);
    std::error_code ignored;
    std::filesystem::remove_all(*log_directory, ignored);
  }
  if (auto opened = result_of(api, message); !opened) {
    return std::move(opened).error();
  }
  return std::unique_ptr<Tables>(std::make_unique<RocksTables>(
      api, handle, family, for_files.release(), options.path + "/table.new"));
}

}  // namespace kvferry::durable
