#include "store/cache/store.h"

#include <algorithm>
#include <array>
#include <bit>

#include "core/base/check.h"
#include "store/cache/flash_mover.h"
#include "store/cache/segment_table.h"
#include "store/cache/shard.h"

namespace kvferry::store {

namespace {

/// A shard has at least this much memory, and room for this many of the largest items.
constexpr std::size_t kShardBytesMin = std::size_t{8} * 1024 * 1024;
constexpr std::size_t kLargestItemsPerShard = 4;

#if defined(__SANITIZE_THREAD__)
#define KVF_TSAN 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define KVF_TSAN 1
#endif
#endif
#if defined(KVF_TSAN)
/// A flush holds every shard, and ThreadSanitizer aborts when a thread holds 64 locks.
constexpr std::size_t kChosenShardsMax = 32;
#else
constexpr std::size_t kChosenShardsMax = kShardsMax;
#endif

std::size_t choose_shard_count(const StoreConfig& config) {
  if (config.shard_count != 0) {
    return std::min(std::bit_floor(config.shard_count), kShardsMax);
  }
  const std::size_t shard_bytes =
      std::max(kShardBytesMin, config.item_bytes_max * kLargestItemsPerShard);
  return std::min(std::bit_floor(std::max<std::size_t>(config.limit_bytes / shard_bytes, 1)),
                  kChosenShardsMax);
}

StoreConfig checked(StoreConfig config) {
  config.limit_bytes = std::max(config.limit_bytes, kLimitBytesMin);
  return config;
}

struct CountingVisitor {
  ItemVisitor visit;
  std::size_t count = 0;

  void on_item(const ItemView& item) {
    ++count;
    visit(item);
  }
};

}  // namespace

StoreStats& StoreStats::operator+=(const StoreStats& other) noexcept {
  bytes += other.bytes;
  curr_items += other.curr_items;
  hidden_items += other.hidden_items;
  for (std::size_t i = 0; i < databases.size(); ++i) {
    databases[i].items += other.databases[i].items;
    databases[i].expiring_items += other.databases[i].expiring_items;
  }
  limit_maxbytes += other.limit_maxbytes;
  allocated_bytes += other.allocated_bytes;
  index_bytes += other.index_bytes;
  index_buckets += other.index_buckets;
  generations += other.generations;
  flash_items += other.flash_items;
  movable_items += other.movable_items;
  movable_bytes += other.movable_bytes;
  total_items += other.total_items;
  evictions += other.evictions;
  evicted_expiring += other.evicted_expiring;
  evicted_unfetched += other.evicted_unfetched;
  evicted_active += other.evicted_active;
  reclaimed += other.reclaimed;
  expired += other.expired;
  expired_unfetched += other.expired_unfetched;
  crawler_reclaimed += other.crawler_reclaimed;
  crawler_items_checked += other.crawler_items_checked;
  moves_to_main += other.moves_to_main;
  moves_within_main += other.moves_within_main;
  compacted_segments += other.compacted_segments;
  moves_to_flash += other.moves_to_flash;
  moves_from_flash += other.moves_from_flash;
  flash_misses += other.flash_misses;
  return *this;
}

Store::Store(const StoreConfig& config)
    : config_(checked(config)),
      shard_count_(choose_shard_count(config_)),
      limit_bytes_(config_.limit_bytes) {
  shards_.reserve(shard_count_);
  for (std::size_t i = 0; i < shard_count_; ++i) {
    const std::size_t frames = frames_of_shard(config_.limit_bytes, i);
    const ShardOptions options{
        .frames_max = frames,
        .is_evicting = config_.is_evicting,
        .cas_first = config_.has_cas ? i + 1 : 0,
        .cas_step = config_.has_cas ? shard_count_ : 0,
        .budget = config_.budget,
        // The share holds at least one of the largest values.
        .transit_share_bytes =
            std::clamp(config_.item_bytes_max, frames * kFrameBytes / kLargestItemsPerShard,
                       frames * kFrameBytes / 2)};
    shards_.push_back(std::make_unique<Shard>(frames_, options));
    shards_.back()->set_observer(config_.observer);
  }
  if (config_.flash != nullptr) {
    mover_ = std::make_unique<FlashMover>(*config_.flash, shards_);
  }
}

Store::~Store() = default;

Shard& Store::shard_of(const Key& key) noexcept {
  return *shards_[key.shard_bits() & (shard_count_ - 1)];
}

std::size_t Store::frames_of_shard(std::size_t limit_bytes, std::size_t number) const noexcept {
  const std::size_t frames = limit_bytes / kFrameBytes;
  const std::size_t share = frames / shard_count_ + (number < frames % shard_count_ ? 1 : 0);
  return std::min(share, kSegmentsMax);
}

bool Store::is_too_large(std::size_t key_bytes, std::uint64_t value_bytes) const noexcept {
  const std::size_t overhead = Record::kHeadBytes + key_bytes;
  return value_bytes > config_.item_bytes_max || value_bytes + overhead > config_.item_bytes_max;
}

void Store::prefetch(std::span<const std::string_view> keys) {
  std::array<Key, kPrefetchKeysMax> pending;
  std::size_t count = 0;
  for (const std::string_view key : keys.first(std::min(keys.size(), kPrefetchKeysMax))) {
    if (key.size() <= base::kStoreNameBytesMax) {
      pending[count++] = Key(key);
    }
  }
  for (unsigned step = 0; count != 0; ++step) {
    std::size_t kept = 0;
    for (const Key& key : std::span(pending).first(count)) {
      if (shard_of(key).prefetch(key, step)) {
        pending[kept++] = key;
      }
    }
    count = kept;
  }
}

ReadResult Store::read(const Key& key, const ReadOptions& options, base::Instant now,
                       ItemVisitor visit) {
  Shard& shard = shard_of(key);
  return mover_ == nullptr ? shard.read(key, options, now, visit)
                           : shard.read_or_borrow(key, options, now, visit);
}

TouchStatus Store::touch(const Key& key, base::Instant exptime, base::Instant now) {
  return shard_of(key).touch(key, exptime, now);
}

StoreResult Store::refuse(const Key& key, const StoreOptions& options, StoreStatus status,
                          std::uint64_t value_bytes, base::Instant now) {
  if (options.mode == StoreMode::Set) {
    remove(key, DeleteOptions{}, now);
  }
  return StoreResult{
      .status = status, .is_base64_key = options.is_base64_key, .value_bytes = value_bytes};
}

StoreResult Store::store(const Key& key, const StoreOptions& options, std::string_view value,
                         base::Instant now) {
  if (is_too_large(key.bytes.size(), value.size())) {
    return refuse(key, options, StoreStatus::TooLarge, value.size(), now);
  }
  Shard& shard = shard_of(key);
  if (value.size() <= kInlineBytesMax) {
    const std::optional<StoreResult> result = shard.store(key, options, value, now);
    return result.has_value() ? *result : join(shard, key, options, value, now);
  }
  PendingValue pending;
  if (begin_value(key, value.size(), pending) != StoreStatus::Stored ||
      !pending.append(value, now)) {
    return refuse(key, options, StoreStatus::NoMemory, value.size(), now);
  }
  return store(key, options, pending, now);
}

StoreStatus Store::begin_value(const Key& key, std::uint64_t value_bytes, PendingValue& value) {
  if (is_too_large(key.bytes.size(), value_bytes)) {
    return StoreStatus::TooLarge;
  }
  // Refuse a value that would evict more than half of its shard.
  Shard& shard = shard_of(key);
  if (value_bytes > shard.frames_max() * kFrameBytes / 2) {
    return StoreStatus::NoMemory;
  }
  value.begin(shard, value_bytes);
  return StoreStatus::Stored;
}

StoreResult Store::store(const Key& key, const StoreOptions& options, PendingValue& value,
                         base::Instant now) {
  KVF_CHECK(value.missing_bytes() == 0);
  Shard& shard = shard_of(key);
  const std::optional<StoreResult> stored = shard.store(key, options, value, now);
  const StoreResult result = stored.has_value() ? *stored : join(shard, key, options, value, now);
  value.drop();
  return result;
}

ArithResult Store::add_delta(const Key& key, const ArithOptions& options, base::Instant now) {
  return shard_of(key).add_delta(key, options, now);
}

DeleteResult Store::remove(const Key& key, const DeleteOptions& options, base::Instant now) {
  return shard_of(key).remove(key, options, now);
}

void Store::watch(KeyWatch& watch, base::Instant now) {
  shard_of(watch.key()).watch(watch, now);
}

void Store::unwatch(KeyWatch& watch) {
  shard_of(watch.key()).unwatch(watch);
}

bool Store::has_changed(const KeyWatch& watch, base::Instant now) {
  return shard_of(watch.key()).has_changed(watch, now);
}

StoreHold::StoreHold(Store& store) : store_(store) {
  for (std::size_t shard = 0; shard < store.shard_count_; ++shard) {
    hold(shard);
  }
}

StoreHold::StoreHold(Store& store, const ShardSet& shards) : store_(store) {
  ShardSet wanted;
  shards.for_each([&](std::size_t shard) { wanted.insert(shard & (store.shard_count_ - 1)); });
  wanted.for_each([this](std::size_t shard) { hold(shard); });
}

StoreHold::~StoreHold() {
  held_.for_each([this](std::size_t shard) { store_.shards_[shard]->let_go(); });
}

void StoreHold::hold(std::size_t shard) {
  if (store_.shards_[shard]->hold()) {
    held_.insert(shard);
  }
}

bool Store::walk(WalkPlace& place, base::Instant now, ItemVisitor visit) {
  if (place.shard >= shard_count_) {
    return false;
  }
  if (!shards_[place.shard]->visit_bucket(place.bucket, place.database, now, visit) ||
      place.bucket == 0) {
    ++place.shard;
    place.bucket = 0;
  }
  return place.shard < shard_count_;
}

void Store::flush(base::Instant when, base::Instant now) {
  const StoreHold hold(*this);
  for (const std::unique_ptr<Shard>& shard : shards_) {
    shard->flush(when, now);
  }
}

void Store::clear(DatabaseChoice database, base::Instant now) {
  const StoreHold hold(*this);
  for (const std::unique_ptr<Shard>& shard : shards_) {
    shard->clear(database, now);
  }
}

base::Instant Store::pending_flush(base::Instant now) {
  return shards_.front()->pending_flush(now);
}

void Store::maintain(base::Instant now) {
  if (mover_ != nullptr) {
    mover_->set_time(now);
  }
  for (const std::unique_ptr<Shard>& shard : shards_) {
    shard->maintain(now);
  }
}

std::size_t Store::set_memory_limit(std::size_t limit_bytes) {
  const std::size_t limit = std::max(limit_bytes, kLimitBytesMin);
  limit_bytes_.store(limit, std::memory_order_relaxed);
  for (std::size_t i = 0; i < shard_count_; ++i) {
    shards_[i]->set_frames_max(frames_of_shard(limit, i));
  }
  return limit;
}

std::uint64_t Store::last_cas() {
  std::uint64_t last = 0;
  for (const std::unique_ptr<Shard>& shard : shards_) {
    last = std::max(last, shard->next_cas());
  }
  return last;
}

void Store::raise_cas(std::uint64_t cas) {
  for (const std::unique_ptr<Shard>& shard : shards_) {
    shard->raise_cas(cas);
  }
}

StoreStats Store::snapshot() {
  StoreStats sum;
  for (const std::unique_ptr<Shard>& shard : shards_) {
    sum += shard->stats();
  }
  sum.limit_maxbytes = limit_bytes_.load(std::memory_order_relaxed);
  return sum;
}

void Store::reset_counters() {
  for (const std::unique_ptr<Shard>& shard : shards_) {
    shard->reset_counters();
  }
}

// Operations that derive a new value from the old one

void Store::copy(const Key& key, base::Instant now, ItemCopy& copy) {
  shard_of(key).copy(key, now, copy);
}

EditStatus Store::replace(const Key& key, const ItemCopy& copy, const EditOptions& options,
                          std::string_view value, base::Instant now) {
  if (is_too_large(key.bytes.size(), value.size())) {
    return EditStatus::TooLarge;
  }
  Shard& shard = shard_of(key);
  if (value.size() <= kInlineBytesMax) {
    return shard.replace(key, copy, options, value, now);
  }
  PendingValue pending;
  if (begin_value(key, value.size(), pending) != StoreStatus::Stored ||
      !pending.append(value, now)) {
    return EditStatus::NoMemory;
  }
  return shard.replace(key, copy, options, pending, now);
}

EditStatus Store::remove_copied(const Key& key, const ItemCopy& copy, base::Instant now) {
  return shard_of(key).remove_copied(key, copy, now);
}

EditStatus Store::set_exptime(const Key& key, const ItemCopy& copy, base::Instant exptime,
                              base::Instant now) {
  return shard_of(key).set_exptime(key, copy, exptime, now);
}

bool Store::visit_any(std::uint64_t random, std::uint32_t database, base::Instant now,
                      ItemVisitor visit) {
  CountingVisitor counter{.visit = visit};
  for (std::size_t i = 0; i < shard_count_ && counter.count == 0; ++i) {
    Shard& shard = *shards_[(random + i) % shard_count_];
    const std::size_t count = shard.bucket_count();
    const std::size_t first = count == 0 ? 0 : (random >> 16) % count;
    for (std::size_t k = 0; k < count && counter.count == 0; ++k) {
      std::size_t bucket = (first + k) % count;
      if (!shard.visit_bucket(bucket, database, now,
                              ItemVisitor::to<&CountingVisitor::on_item>(&counter))) {
        break;
      }
    }
  }
  return counter.count != 0;
}

// Operations of a store that has a flash log

std::optional<flash::Entry> Store::locate(const Key& key, base::Instant now) {
  return shard_of(key).locate(key, now);
}

void Store::finish_read(const Key& key, const flash::Fetched& fetched, base::Instant now) {
  KVF_CHECK(mover_ != nullptr);
  if (fetched.status != flash::FetchStatus::Ok) {
    shard_of(key).discard(key, fetched.entry);
  } else if (mover_->is_recache_due() && !should_wait(key, fetched.value.size())) {
    restore(key, fetched, now);
  }
}

RestoreStatus Store::restore(const Key& key, const flash::Fetched& fetched, base::Instant now) {
  KVF_CHECK(fetched.status == flash::FetchStatus::Ok &&
            fetched.value.size() == fetched.entry.value_bytes);
  Shard& shard = shard_of(key);
  if (fetched.value.size() <= kInlineBytesMax) {
    return shard.restore(key, fetched.entry, fetched.value, nullptr, now);
  }
  PendingValue pending;
  if (begin_value(key, fetched.value.size(), pending) != StoreStatus::Stored ||
      !pending.append(fetched.value, now)) {
    return RestoreStatus::NoMemory;
  }
  return shard.restore(key, fetched.entry, pending.rest(), &pending, now);
}

bool Store::should_wait(const Key& key, std::uint64_t value_bytes) {
  return mover_ != nullptr && shard_of(key).should_wait(value_bytes);
}

bool Store::adopt(const ItemView& item, const flash::Entry& entry, base::Instant now) {
  if (config_.flash == nullptr || !fits_flash(item.key) || entry.key_bytes != item.key.size() ||
      entry.value_bytes <= Record::kStubBytes ||
      entry.value_bytes > config_.flash->value_bytes_max() || !config_.flash->adopt(entry)) {
    return false;
  }
  const Key key(item.key);
  const bool is_added = shard_of(key).adopt(key, item, entry, now);
  if (!is_added) {
    config_.flash->release(entry);
  }
  return is_added;
}

}  // namespace kvferry::store
