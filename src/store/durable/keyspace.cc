#include "store/durable/keyspace.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "core/base/instant.h"
#include "store/cache/record.h"

namespace kvferry::durable {
namespace {

/// A sweep ends when it has rewritten this much.
constexpr std::size_t kSweepBytesMax = std::size_t{4} << 20;
/// The log needs at most this much for a commit with its state.
constexpr std::size_t kCommitOverheadBytes = 128;
/// Beside a larger value, a lookup costs little.
constexpr std::size_t kBlindValueBytesMax = std::size_t{16} << 10;
/// The cache leaves this much room behind a new item, for the version that is likely to follow.
constexpr std::size_t kVersionSpareBytes = 32;
/// The client's key follows its space, its epoch and its hash.
constexpr std::size_t kItemKeyPrefixBytes = kSpacePrefixBytes + 6;
constexpr std::size_t kValueBufferBytesKept = std::size_t{2} << 20;

}  // namespace

void Keyspace::reset(const State& state) {
  state_ = state;
  for (SweepPlace& sweep : sweeps_) {
    sweep.from.clear();
  }
  displaced_items_.reset();
}

void Keyspace::begin_job(std::int64_t now_ms) {
  now_ms_ = now_ms;
  has_size_limit_ = true;
  may_write_blind_ = false;
  skips_lookups_ = false;
  peer_item_bytes_max_ = 0;
  state_before_ = state_;
  overlay_.set_save_point();
  growth_before_bytes_ = overlay_.growth_bytes();
  stored_items_before_ = stored_items_;
  effect_ = {};
  change_hook_.reset();
}

Keyspace::JobEffect Keyspace::end_job() {
  if (has_fault()) {
    roll_back();
  }
  counted_changes_.clear();
  if (value_.capacity() > kValueBufferBytesKept) {
    std::string().swap(value_);
    std::string().swap(plain_value_);
  }
  return effect_;
}

void Keyspace::fail(Fault fault, std::string_view detail) {
  if (!has_fault()) {
    effect_.fault = fault;
    fault_detail_.assign(detail);
  }
}

void Keyspace::roll_back() {
  overlay_.roll_back();
  state_ = state_before_;
  if (effect_.has_written) {
    displaced_items_.reset();
  }
  stored_items_ = stored_items_before_;
  effect_.has_written = false;
  effect_.demand = {};
  // Undo the changes to the watch counters, or a transaction that runs again would be aborted by
  // its own first run.
  for (const std::shared_ptr<std::uint64_t>& changes : counted_changes_) {
    --*changes;
  }
  counted_changes_.clear();
}

bool Keyspace::begin_write() {
  if (!is_writable_) {
    fail(Fault::NotWritable);
  } else if (has_size_limit_ && overlay_.growth_bytes() - growth_before_bytes_ >
                                    kJobBytesMax + kLargestItemsPerJob * item_bytes_max_) {
    fail(Fault::TooLarge);
  }
  if (!std::exchange(effect_.has_written, true)) {
    effect_.demand.bytes += kCommitOverheadBytes + (state_.others.size() * kDatabaseStateBytes);
  }
  return !has_fault();
}

bool Keyspace::begin_write(std::string_view key) {
  if (!base::is_short_name(key)) {
    state_.others.resize(base::kStoreDatabases - 1);
  }
  return begin_write();
}

void Keyspace::change(std::string_view key, Overlay::Value value, std::size_t spare_bytes) {
  effect_.demand.bytes += kChangeOverheadBytes + key.size() + (value ? value->size() : 0);
  const Counts now = state_.total();
  const Counts before = state_before_.total();
  effect_.demand.adds_data = now.items > before.items || now.item_bytes > before.item_bytes;
  effect_.demand.bytes -= overlay_.set(key, value, spare_bytes);
}

Overlay::Value Keyspace::read(std::string_view key) {
  const auto value = overlay_.find(key);
  if (!value) {
    fail(Fault::Unreadable, value.error().text());
    return std::nullopt;
  }
  return *value;
}

void Keyspace::scan(const KeyRange& range, const PairVisitor& visit) {
  if (range.begin < range.end) {
    check(overlay_.scan(range, visit));
  }
}

void Keyspace::check(const base::Result<void>& scanned) {
  if (!scanned) {
    fail(Fault::Unreadable, scanned.error().text());
  }
}

/// A command asks for the same key several times, so the last result is kept.
const std::string& Keyspace::item_key(std::string_view key) {
  const bool is_same =
      item_key_.size() == kItemKeyPrefixBytes + key.size() && item_key_.ends_with(key);
  if (const std::uint32_t epoch = epoch_for(key); !is_same || epoch_of(item_key_) != epoch) {
    encode_key(Space::Items, epoch, {cursor_of_key(key), key}, item_key_);
  }
  return item_key_;
}

void Keyspace::prefetch_item(std::string_view key) {
  overlay_.prefetch(item_key(key));
}

/// Also returns an item that has expired.
std::optional<StoredItem> Keyspace::load(std::string_view key) {
  const Overlay::Value bytes = read(item_key(key));
  if (!bytes) {
    return std::nullopt;
  }
  std::optional<StoredItem> stored = parse_item(*bytes);
  if (!stored) {
    fail(Fault::Unreadable, "an item is malformed");
  }
  return stored;
}

std::optional<Item> Keyspace::find_item(std::string_view key) {
  if (is_flush_due(now_ms_) && base::store_database_of(key) == 0) {
    return std::nullopt;
  }
  const std::optional<StoredItem> stored = load(key);
  if (stored && has_expired(stored->item)) {
    effect_.has_met_expired = true;
    return std::nullopt;
  }
  return stored ? std::optional(stored->item) : std::nullopt;
}

std::uint64_t Keyspace::item_count(std::optional<std::uint32_t> database) {
  effect_.has_counted_items = true;
  const std::uint64_t counted =
      (database ? state_.database(*database).counts : state_.total()).items;
  if (database.value_or(0) != 0) {
    return counted;
  }
  may_write_blind_ = false;  // Each further count would look up the job's blind writes again.
  if (is_hidden(0)) {
    return counted - state_.first.counts.items;
  }
  if (state_.is_exact()) {
    return counted;
  }
  if (!displaced_items_) {
    const base::Result<Counts> displaced = overlay_.displaced(state_);
    if (!displaced) {
      fail(Fault::Unreadable, displaced.error().text());
      return 0;
    }
    displaced_items_ = displaced->items;
  }
  return counted - *displaced_items_;
}

void Keyspace::set_expiry_key(std::int64_t due_ms, std::string_view key, Overlay::Value value) {
  encode_key(Space::Expiries, epoch_for(key), {static_cast<std::uint64_t>(due_ms), key},
             other_key_);
  change(other_key_, value);
  if (std::string& from = sweeps_[base::store_database_of(key)].from; value && other_key_ < from) {
    from = other_key_;
  }
}

/// A key that is in memory is read, which is free. BlindWrites also relies on that.
bool Keyspace::should_write_blind(std::string_view key, const Item* item) {
  const bool is_wanted = may_write_blind_ && skips_lookups_ && !base::has_database(key);
  return is_wanted && item != nullptr && item->value.size() <= kBlindValueBytesMax &&
         !overlay_.find_recent(item_key(key));
}

/// Stores `item`, or removes the key if that is null. The value must not lie in the overlay.
/// Returns whether anything has changed.
bool Keyspace::replace(std::string_view key, const Item* item) {
  const bool is_blind = should_write_blind(key, item);
  const std::optional<StoredItem> old = is_blind ? std::nullopt : load(key);
  if ((!old && item == nullptr) || !begin_write(key)) {
    return false;
  }
  Counts& counts = state_.edit_database(base::store_database_of(key)).counts;
  const std::int64_t old_due_ms = old ? old->due_ms : 0;
  const std::int64_t expiry_ms = item != nullptr ? item->expiry_ms : 0;
  const bool keeps_due = old_due_ms > now_ms_ && old_due_ms <= expiry_ms;
  const std::int64_t due_ms = keeps_due ? old_due_ms : expiry_ms;
  version_.clear();
  if (old) {
    --counts.items;
    counts.item_bytes -= key.size() + old->item.value.size();
    version_.assign(version_in(*old));
  }
  StoredItem stored{.item = item != nullptr ? *item : Item{}, .due_ms = due_ms};
  if (!version_.empty()) {
    place_version(key, item != nullptr ? &stored : nullptr);
  }
  if (item != nullptr) {
    effect_.demand.stores_value = true;
    ++counts.items;
    counts.item_bytes += key.size() + item->value.size();
    encode_item(stored, value_);
  }
  change(item_key_, item != nullptr ? Overlay::Value(value_) : std::nullopt,
         state_.has_records && version_.empty() ? kVersionSpareBytes : 0);
  if (is_blind) {
    overlay_.mark_blind(item_key_);
    displaced_items_.reset();
    if (state_.is_exact()) {
      state_.provisional_since = state_.commit_number + 1;
    }
  }
  if (old_due_ms != due_ms && old_due_ms != 0) {
    --counts.expiring_items;
    set_expiry_key(old_due_ms, key, std::nullopt);
  }
  if (old_due_ms != due_ms && due_ms != 0) {
    ++counts.expiring_items;
    set_expiry_key(due_ms, key, "");
  }
  return true;
}

bool Keyspace::put_item(std::string_view key, const Item& item) {
  // Copy both arguments, because either may be a view that the next read invalidates.
  Item copy = item;
  copy.value = plain_value_.assign(item.value);
  return put_own_item(plain_key_.assign(key), copy);
}

bool Keyspace::put_own_item(std::string_view key, const Item& item) {
  const std::size_t item_bytes = store::Record::kHeadBytes + key.size() + item.value.size();
  if (!base::is_store_name(key) || item_bytes > item_bytes_max_) {
    return false;
  }
  if (peer_item_bytes_max_ != 0 && item_bytes > peer_item_bytes_max_) [[unlikely]] {
    fail(
        Fault::TooLarge,
        fmt::format("the value has {} bytes, but on another node an item may have {} with its key; "
                    "upgrade that node, or raise its item_size_max",
                    item.value.size(), peer_item_bytes_max_));
    return false;
  }
  Item stored = item;
  // Round the expiry to the stored precision, so that commands see the time that is on disk.
  stored.expiry_ms =
      item.expiry_ms == 0 ? 0 : base::Instant::from_millis(item.expiry_ms).total_millis();
  stored.cas = item.cas != 0 ? item.cas : ++state_.last_cas;
  replace(key, has_expired(stored) ? nullptr : &stored);
  note_change(key);
  stored_items_ += has_fault() ? 0U : 1U;
  return true;
}

void Keyspace::remove_item(std::string_view key) {
  plain_key_.assign(key);
  if (replace(plain_key_, nullptr)) {
    note_change(plain_key_);
  }
}

void Keyspace::note_change(std::string_view key) {
  if (has_fault()) {
    return;
  }
  if (const auto found = watched_.find(key); found != watched_.end()) {
    if (std::shared_ptr<std::uint64_t> changes = found->second.lock()) {
      ++*changes;
      counted_changes_.push_back(std::move(changes));
    }
  }
  report_change(key);
}

void Keyspace::report_change(std::optional<std::string_view> key) {
  if (change_hook_ && *change_hook_ != nullptr) {
    (*change_hook_)(*this, key);
  } else if (change_hook_) {
    clear_records();
  }
}

std::uint64_t Keyspace::scan_items(std::uint32_t database, std::uint64_t cursor, std::size_t count,
                                   const ItemVisitor& visit) {
  if (cursor >= kCursorEnd || is_hidden(database)) {
    return 0;
  }
  KeyRange range;
  const std::uint32_t epoch = state_.database(database).epoch;
  encode_bound(Space::Items, database, epoch, cursor, range.begin);
  range.end = end_of_prefix(range.begin.substr(0, kSpacePrefixBytes));
  std::uint64_t next = 0;
  // Hashes are spread evenly, so a share of the cursors holds that share of the bytes.
  if (const std::uint64_t pages = overlay_.disk_bytes(range) / kScanPageDiskBytesMax; pages != 0) {
    next = ((cursor + ((kCursorEnd - cursor) / (pages + 1))) / kCursorStep + 1) * kCursorStep;
    next %= kCursorEnd;
  }
  if (next != 0) {
    encode_bound(Space::Items, database, epoch, next, range.end);
  }
  std::size_t seen = 0;
  scan(range, [&](std::string_view key, std::string_view value) {
    const std::optional<KeyParts> parts = parse_key(Space::Items, key);
    const std::optional<StoredItem> stored = parse_item(value);
    if (!parts || !stored) {
      fail(Fault::Unreadable, "an item is malformed");
      return false;
    }
    // Keys with close hashes stay on one page, because a cursor cannot separate them.
    if (seen++ >= std::max<std::size_t>(count, 1) &&
        parts->position / kCursorStep != cursor / kCursorStep) {
      next = parts->position / kCursorStep * kCursorStep;
      return false;
    }
    cursor = parts->position;
    if (!has_expired(stored->item)) {
      visit(parts->key, stored->item);
    }
    return true;
  });
  return next;
}

void Keyspace::clear_items(std::optional<std::uint32_t> database) {
  if (!begin_write()) {
    return;
  }
  for (std::uint32_t number = 0; number < state_.database_count(); ++number) {
    if (DatabaseState& each = state_.edit_database(number); database.value_or(number) == number) {
      each.epoch += std::exchange(each.counts, {}).items != 0 ? 1U : 0U;
    }
  }
  if (database.value_or(0) == 0) {
    state_.flush_at_ms = 0;
    state_.provisional_since = 0;
  }
  state_.has_versioned_items = state_.has_versioned_items && state_.total().items != 0;
  report_change(std::nullopt);
}

void Keyspace::clear_items_at(std::int64_t at_ms) {
  if (at_ms <= now_ms_) {
    clear_items(0);
  } else if (begin_write()) {
    state_.flush_at_ms = at_ms;
  }
}

Keyspace::Sweep Keyspace::remove_expired(std::uint32_t database, std::size_t count) {
  SweepPlace& place = sweeps_[database];
  const std::uint32_t epoch = state_.database(database).epoch;
  KeyRange range;
  encode_space_prefix(Space::Expiries, database, epoch, range.begin);
  range.begin = std::max(range.begin, place.from);
  encode_bound(Space::Expiries, database, epoch, static_cast<std::uint64_t>(now_ms_) + 1,
               range.end);
  count = std::min(count, std::exchange(place.sound_keys, count));
  std::vector<std::string> due;
  scan(range, [&](std::string_view key, std::string_view /*value*/) {
    due.emplace_back(key);
    return due.size() < count;
  });
  Sweep sweep{.has_more = due.size() == count};
  if (!sweep.has_more) {
    place.from = std::max(range.begin, range.end);
  }
  for (std::size_t i = 0; i < due.size() && !has_fault(); ++i) {
    sweep.removed += sweep_key(due[i]) ? 1U : 0U;
    if (has_fault() && i > 0) {
      // The job is rolled back. The next sweep repeats only the keys before the faulty one, and the
      // sweep after that skips the faulty key.
      place.sound_keys = i;
      place.from = due.front();
      return {.removed = 0, .has_more = true};
    }
    const bool is_full = overlay_.growth_bytes() - growth_before_bytes_ > kSweepBytesMax;
    if (has_fault() || is_full || (sweep.has_more && i + 1 == due.size())) {
      place.from = due[i] + '\0';
      return {.removed = sweep.removed, .has_more = true};
    }
  }
  return sweep;
}

/// Returns whether the item has been removed.
bool Keyspace::sweep_key(std::string_view index_key) {
  const std::optional<KeyParts> parts = parse_key(Space::Expiries, index_key);
  if (!parts) {
    fail(Fault::Unreadable, "a key of the expiry index is malformed");
    return false;
  }
  std::optional<StoredItem> stored = load(parts->key);
  if (!stored || std::cmp_not_equal(stored->due_ms, parts->position)) {
    // A blind write has displaced the item, and its settlement corrects the counts.
    if (!has_fault() && begin_write()) {
      change(index_key, std::nullopt);
    }
    return false;
  }
  if (has_expired(stored->item)) {
    replace(parts->key, nullptr);
    return true;
  }
  plain_value_.assign(stored->item.value);
  stored->item.value = plain_value_;
  replace(parts->key, &stored->item);  // Its expiry was postponed, so it gets a new index key.
  return false;
}

WatchedKey Keyspace::watch(std::string_view key) {
  std::weak_ptr<std::uint64_t>& shared = watched_[std::string(key)];
  std::shared_ptr<std::uint64_t> changes = shared.lock();
  if (changes == nullptr) {
    changes = std::make_shared<std::uint64_t>(0);
    shared = changes;
  }
  const std::optional<Item> item = find_item(key);
  return {.key = std::string(key),
          .changes = changes,
          .changes_before = *changes,
          .cas = item ? std::optional(item->cas) : std::nullopt};
}

/// Also compares the CAS value, because the counter misses a flush, an expiry and a failed commit.
bool Keyspace::has_changed(const WatchedKey& watched) {
  const std::optional<Item> item = find_item(watched.key);
  return *watched.changes != watched.changes_before ||
         (item ? std::optional(item->cas) : std::nullopt) != watched.cas;
}

void Keyspace::forget_unwatched_keys() {
  std::erase_if(watched_, [](const auto& entry) { return entry.second.expired(); });
}

const std::string& Keyspace::record_key(std::string_view key) {
  encode_space_prefix(Space::Records, 0, state_.record_epoch, other_key_);
  return other_key_.append(key);
}

std::optional<std::string_view> Keyspace::find_record(std::string_view key) {
  return read(record_key(key));
}

void Keyspace::put_record(std::string_view key, std::string_view value) {
  if (begin_write()) {
    change(record_key(key), value);
    state_.has_records = true;
  }
}

void Keyspace::remove_record(std::string_view key) {
  if (begin_write()) {
    change(record_key(key), std::nullopt);
    effect_.demand.removed_record_bytes += kChangeOverheadBytes + key.size();
  }
}

void Keyspace::scan_records(std::string_view prefix, std::string_view from,
                            const RecordVisitor& visit) {
  KeyRange range;
  range.begin = record_key(std::max(prefix, from));
  range.end = end_of_prefix(record_key(prefix));
  scan(range, [&](std::string_view key, std::string_view value) {
    return visit(key.substr(kSpacePrefixBytes), value);
  });
}

void Keyspace::clear_records() {
  if (state_.has_records && begin_write()) {
    ++state_.record_epoch;
    state_.has_records = false;
  }
}

}  // namespace kvferry::durable
