#include "durable/engine.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <utility>

#include "base/check.h"
#include "base/number_text.h"
#include "durable/rocksdb_api.h"

namespace kvferry::durable {
namespace {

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

/// A write buffer is divided into skip lists that fit the CPU cache, which makes an insertion much
/// cheaper. They are flushed together into one table. A read must ask the filter of each.
constexpr std::size_t kSkipListBytesMin = std::size_t{4} << 20;
constexpr std::size_t kSkipListsPerBufferMax = 4;

std::string options_text(const Engine::Options& options) {
  const std::size_t parts = std::clamp<std::size_t>(options.write_buffer_bytes / kSkipListBytesMin,
                                                    1, kSkipListsPerBufferMax);
  // Indexes and filters are partitioned and cached, so that memory does not grow with the data.
  // Insertion hints must stay off, because RocksDB 7 loses keys when it combines them with range
  // deletions. Preallocation is off, because it takes space that a SpaceAccount does not see.
  return fmt::format(
      "create_if_missing={};paranoid_checks=true;wal_recovery_mode={};"
      "disable_auto_compactions={};allow_fallocate=false;"
      "max_open_files={};table_cache_numshardbits=2;max_file_opening_threads=1;"
      "max_background_jobs=2;max_bgerror_resume_count=0;bytes_per_sync=1048576;"
      "stats_dump_period_sec=0;stats_persist_period_sec=0;max_manifest_file_size=67108864;"
      "allow_concurrent_memtable_write=false;write_buffer_size={};max_write_buffer_number={};"
      "min_write_buffer_number_to_merge={};"
      "memtable_whole_key_filtering=true;memtable_prefix_bloom_size_ratio=0.02;"
      "level_compaction_dynamic_level_bytes=true;target_file_size_multiplier=2;"
      "compression=kNoCompression;bottommost_compression=kLZ4Compression;"
      "block_based_table_factory={{block_cache={{capacity={};num_shard_bits=1}};"
      "filter_policy=bloomfilter:10:false;format_version=5;index_type=kTwoLevelIndexSearch;"
      "partition_filters=true;cache_index_and_filter_blocks=true;"
      "pin_l0_filter_and_index_blocks_in_cache=true}}",
      options.mode == Engine::Mode::Create,
      options.mode == Engine::Mode::Strict ? "kAbsoluteConsistency" : "kPointInTimeRecovery",
      !options.compacts_by_itself, options.open_files_max, options.write_buffer_bytes / parts,
      Engine::kWriteBuffers * parts, parts, options.block_cache_bytes);
}

}  // namespace

bool is_damage(std::string_view error_text) noexcept {
  return error_text.find("Corruption: ") != std::string_view::npos ||
         error_text.find("While pread ") != std::string_view::npos;
}

Batch::Batch(const RocksApi& api) : api_(api), handle_(api.writebatch_create()) {}

Batch::~Batch() {
  api_.writebatch_destroy(handle_);
}

void Batch::put(std::string_view key, std::string_view value) {
  api_.writebatch_put(handle_, key.data(), key.size(), value.data(), value.size());
}

void Batch::remove(std::string_view key) {
  api_.writebatch_delete(handle_, key.data(), key.size());
}

void Batch::remove(const KeyRange& range) {
  api_.writebatch_delete_range(handle_, range.begin.data(), range.begin.size(), range.end.data(),
                               range.end.size());
}

std::size_t Batch::size_bytes() const {
  std::size_t size = 0;
  static_cast<void>(api_.writebatch_data(handle_, &size));
  return size;
}

base::Result<std::unique_ptr<Engine>> Engine::open(const Options& options) {
  auto loaded = load_rocksdb();
  if (!loaded) {
    return std::move(loaded).error();
  }
  const RocksApi& api = **loaded;
  const RocksPtr<rocksdb_options_t> defaults(api.options_create(), api.options_destroy);
  const RocksPtr<rocksdb_options_t> chosen(api.options_create(), api.options_destroy);
  char* message = nullptr;
  api.get_options_from_string(defaults.get(), options_text(options).c_str(), chosen.get(),
                              &message);
  api.options_set_info_log(chosen.get(), api.null_logger);
  rocksdb_t* handle = nullptr;
  if (message == nullptr) {
    handle = options.mode == Mode::ReadOnly || options.mode == Mode::Strict
                 ? api.open_for_read_only(chosen.get(), options.path.c_str(), 0, &message)
                 : api.open(chosen.get(), options.path.c_str(), &message);
  }
  if (auto opened = result_of(api, message); !opened) {
    return std::move(opened).error();
  }
  return std::unique_ptr<Engine>(new Engine(api, handle));
}

Engine::Engine(const RocksApi& api, rocksdb_t* handle)
    : api_(api),
      handle_(handle),
      read_options_(api.readoptions_create()),
      memory_read_options_(api.readoptions_create()) {
  constexpr int kBlockCacheTier = 1;
  api.readoptions_set_read_tier(memory_read_options_, kBlockCacheTier);
}

Engine::~Engine() {
  if (compaction_.valid()) {
    // The first call ends the rewriting, and the second a wait for a flush.
    api_.disable_manual_compaction(handle_);
    api_.cancel_all_background_work(handle_, 0);
    compaction_.wait();
  }
  api_.readoptions_destroy(read_options_);
  api_.readoptions_destroy(memory_read_options_);
  api_.close(handle_);
}

base::Result<bool> Engine::get(std::string_view key, std::string& value, Reach reach) const {
  disable_thread_counters(api_);
  char* message = nullptr;
  const RocksPtr<rocksdb_pinnableslice_t> found(
      api_.get_pinned(handle_, reach == Reach::Disk ? read_options_ : memory_read_options_,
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
  value.assign(bytes, size);
  return true;
}

base::Result<void> Engine::scan(const KeyRange& range, const PairVisitor& visit) const {
  const RocksPtr<rocksdb_readoptions_t> options(api_.readoptions_create(),
                                                api_.readoptions_destroy);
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

base::Result<void> Engine::write(const Batch& batch, bool calls_fsync) {
  const RocksPtr<rocksdb_writeoptions_t> options(api_.writeoptions_create(),
                                                 api_.writeoptions_destroy);
  api_.writeoptions_set_sync(options.get(), calls_fsync ? 1 : 0);
  disable_thread_counters(api_);
  char* message = nullptr;
  api_.write(handle_, options.get(), batch.handle_, &message);
  return result_of(api_, message);
}

base::Result<void> Engine::sync() {
  char* message = nullptr;
  api_.flush_wal(handle_, 1, &message);
  return result_of(api_, message);
}

base::Result<void> Engine::flush() {
  const RocksPtr<rocksdb_flushoptions_t> options(api_.flushoptions_create(),
                                                 api_.flushoptions_destroy);
  char* message = nullptr;
  api_.flush(handle_, options.get(), &message);
  return result_of(api_, message);
}

base::Result<void> Engine::drop_files(const KeyRange& range) {
  char* message = nullptr;
  api_.delete_file_in_range(handle_, range.begin.data(), range.begin.size(), range.end.data(),
                            range.end.size(), &message);
  return result_of(api_, message);
}

base::Result<void> Engine::checkpoint(const std::string& path) {
  char* message = nullptr;
  const RocksPtr<rocksdb_checkpoint_t> maker(api_.checkpoint_object_create(handle_, &message),
                                             api_.checkpoint_object_destroy);
  if (message == nullptr) {
    api_.checkpoint_create(maker.get(), path.c_str(), 0, &message);
  }
  return result_of(api_, message);
}

void Engine::start_compaction() {
  KVF_CHECK(!is_compacting());
  compaction_ = std::async(std::launch::async, [this] {
    constexpr unsigned char kRewriteLastLevelOnce = 3;  // RocksDB's kForceOptimized.
    const RocksPtr<rocksdb_compactoptions_t> options(api_.compactoptions_create(),
                                                     api_.compactoptions_destroy);
    api_.compactoptions_set_bottommost_level_compaction(options.get(), kRewriteLastLevelOnce);
    api_.compactoptions_set_exclusive_manual_compaction(options.get(), 0);
    api_.compact_range_opt(handle_, options.get(), nullptr, 0, nullptr, 0);
  });
}

bool Engine::is_compacting() const {
  return compaction_.valid() &&
         compaction_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

std::uint64_t Engine::property(const char* name) const {
  char* const text = api_.property_value(handle_, name);
  const std::uint64_t value = text == nullptr ? 0 : base::leading_number(text);
  api_.free(text);
  return value;
}

}  // namespace kvferry::durable
