// Keyspace: items and records in the layout of layout.h, on top of an Overlay.
//
// It implements the part of Transaction that needs no commands, and keeps the counts, the expiry
// index and the watched keys in step with the items.
//
// Items are the keys and values of clients, and records are pairs of bytes that only jobs see. The
// Overlay holds the uncommitted changes. Use items and records only between begin_job() and
// end_job().
//
// Threads: one at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/durable/layout.h"
#include "store/durable/overlay.h"
#include "store/durable/space_account.h"
#include "store/durable/transaction.h"

namespace kvferry::durable {

/// One job may add this much to the cache, besides a few items of the largest size.
inline constexpr std::size_t kJobBytesMax = std::size_t{256} << 20;
inline constexpr std::size_t kLargestItemsPerJob = 3;
/// The log needs at most this much for one change besides its bytes.
inline constexpr std::size_t kChangeOverheadBytes = 16;

/// A page of a scan reads about this much of the tables at most. They hold removed items until a
/// compaction, so a count of items does not limit the time for which a page holds up other jobs.
inline constexpr std::uint64_t kScanPageDiskBytesMax = std::uint64_t{16} << 20;

/// Why a job must be refused.
enum class Fault : std::uint8_t { None, NotWritable, NoRoom, Unreadable, TooLarge };

/// A key as it was when a client began to watch it.
struct WatchedKey {
  std::string key{};
  std::shared_ptr<const std::uint64_t> changes{};  // Only the database's thread reads the number.
  std::uint64_t changes_before = 0;
  std::optional<std::uint64_t> cas{};  // Empty if the key was absent.
};

class Keyspace : public Transaction {
 public:
  /// `overlay` must outlive the key space.
  Keyspace(Overlay& overlay, std::size_t item_bytes_max)
      : overlay_(overlay), item_bytes_max_(item_bytes_max) {}

  /// Continues from the state of a commit.
  void reset(const State& state);
  State& state() noexcept { return state_; }
  void set_writable(bool is_writable) noexcept { is_writable_ = is_writable; }

  struct JobEffect {
    Fault fault = Fault::None;  // With a fault, the job has been rolled back.
    bool has_written = false;
    bool needs_fsync = false;
    bool has_met_expired = false;  // find_item() has hidden an item.
    bool has_counted_items = false;
    WriteDemand demand{};
  };
  void begin_job(std::int64_t now_ms);
  /// Lets skip_lookups() take effect in the running job.
  void allow_blind_writes() noexcept { may_write_blind_ = true; }
  /// Returns what the job has done so far.
  const JobEffect& effect() const noexcept { return effect_; }
  JobEffect end_job();
  /// Makes the job fail, unless it has a fault already.
  void fail(Fault fault, std::string_view detail = {});
  const std::string& fault_detail() const noexcept { return fault_detail_; }
  /// Treats the changes of this job as Policy::on_command_change describes.
  void report_changes(ChangeHook hook) noexcept { change_hook_ = hook; }

  /// Empties database 0 at `at_ms`, in place of any earlier such order.
  void clear_items_at(std::int64_t at_ms);
  bool is_flush_due(std::int64_t now_ms) const noexcept {
    return state_.flush_at_ms != 0 && state_.flush_at_ms <= now_ms;
  }
  struct Sweep {
    std::size_t removed = 0;
    bool has_more = false;
  };
  /// Looks at up to `count` keys of the expiry index, and removes the items that have expired.
  Sweep remove_expired(std::uint32_t database, std::size_t count);
  std::uint64_t stored_items() const noexcept { return stored_items_; }

  /// Notes the state of `key` for WATCH. Its changes are counted while the result exists.
  WatchedKey watch(std::string_view key);
  bool has_changed(const WatchedKey& watched);
  /// Frees the counters of the keys for which no WatchedKey exists any more.
  void forget_unwatched_keys();

  // Transaction
  std::int64_t now_ms() const final { return now_ms_; }
  bool is_writable() const final { return is_writable_; }
  void require_fsync() final { effect_.needs_fsync = true; }
  void roll_back() final;
  bool has_fault() const final { return effect_.fault != Fault::None; }
  void waive_size_limit() final { has_size_limit_ = false; }
  void limit_items_for_peers(std::uint64_t item_bytes_max) final {
    peer_item_bytes_max_ = item_bytes_max;
  }
  void skip_lookups(bool skips) final { skips_lookups_ = skips; }
  void prefetch_item(std::string_view key) final;
  std::optional<Item> find_item(std::string_view key) final;
  bool put_item(std::string_view key, const Item& item) final;
  /// Acts like put_item() for bytes of the caller's own, which need no copy beforehand.
  bool put_own_item(std::string_view key, const Item& item);
  void remove_item(std::string_view key) final;
  std::uint64_t scan_items(std::uint32_t database, std::uint64_t cursor, std::size_t count,
                           const ItemVisitor& visit) final;
  std::uint64_t item_count(std::optional<std::uint32_t> database) final;
  void clear_items(std::optional<std::uint32_t> database) final;
  std::optional<std::string_view> find_version(std::string_view key) final;
  void set_version(std::string_view key, std::string_view version) final;
  void scan_versions(std::uint32_t first, std::uint32_t last, const RecordVisitor& visit) final;
  void scan_segments(std::uint32_t first, std::uint32_t last, const SegmentVisitor& visit) final;
  std::optional<std::string_view> find_record(std::string_view key) final;
  void put_record(std::string_view key, std::string_view value) final;
  void remove_record(std::string_view key) final;
  void scan_records(std::string_view prefix, std::string_view from,
                    const RecordVisitor& visit) final;
  void clear_records() final;

 protected:
  ~Keyspace() = default;

 private:
  bool has_expired(const Item& item) const noexcept {
    return item.expiry_ms != 0 && item.expiry_ms <= now_ms_;
  }
  bool is_hidden(std::uint32_t database) const noexcept {
    return is_flush_due(now_ms_) && database == 0;
  }
  std::uint32_t epoch_for(std::string_view key) const noexcept {
    return state_.database(base::store_database_of(key)).epoch;
  }
  bool begin_write();
  /// Also raises the layout if `key` needs that.
  bool begin_write(std::string_view key);
  void change(std::string_view key, Overlay::Value value, std::size_t spare_bytes = 0);
  void check(const base::Result<void>& scanned);
  const std::string& item_key(std::string_view key);
  bool should_write_blind(std::string_view key, const Item* item);
  Overlay::Value read(std::string_view key);
  void scan(const KeyRange& range, const PairVisitor& visit);
  std::optional<StoredItem> load(std::string_view key);
  bool replace(std::string_view key, const Item* item);
  void set_expiry_key(std::int64_t due_ms, std::string_view key, Overlay::Value value);
  bool sweep_key(std::string_view index_key);
  void note_change(std::string_view key);
  void report_change(std::optional<std::string_view> key);
  const std::string& record_key(std::string_view key);
  const std::string& version_key(std::string_view key);
  std::string_view version_in(const StoredItem& stored) const noexcept;
  void place_version(std::string_view key, StoredItem* stored);

  Overlay& overlay_;
  const std::size_t item_bytes_max_;
  State state_;
  bool is_writable_ = false;
  std::uint64_t stored_items_ = 0;
  struct SweepPlace {
    std::string from{};                 // No key of the expiry index lies below it.
    std::size_t sound_keys = SIZE_MAX;  // The next sweep looks at no more keys.
  };
  std::array<SweepPlace, base::kStoreDatabases> sweeps_;
  std::map<std::string, std::weak_ptr<std::uint64_t>, std::less<>> watched_;
  /// The items that `state_` counts although blind writes have replaced them, if that is known.
  std::optional<std::uint64_t> displaced_items_;

  // These belong to the running job.
  std::int64_t now_ms_ = 0;
  bool has_size_limit_ = true;
  bool may_write_blind_ = false;
  bool skips_lookups_ = false;
  std::uint64_t peer_item_bytes_max_ = 0;
  State state_before_;
  std::size_t growth_before_bytes_ = 0;
  std::uint64_t stored_items_before_ = 0;
  std::vector<std::shared_ptr<std::uint64_t>> counted_changes_;  // One for each increment.
  JobEffect effect_;
  std::string fault_detail_;
  std::optional<ChangeHook> change_hook_;

  std::string item_key_;  // load() leaves the encoded key here.
  std::string other_key_;
  std::string plain_key_;
  std::string plain_value_;
  std::string value_;
  std::string version_;
};

}  // namespace kvferry::durable
