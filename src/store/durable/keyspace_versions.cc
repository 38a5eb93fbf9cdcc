// The functions of Keyspace for the versions of keys.
//
// The version in an item overrides the key's version record. A flush copies it to that record, so
// the record is out of date only while the item is in memory. Every change that takes the version
// out of an item writes the record itself.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "store/durable/keyspace.h"

namespace kvferry::durable {
namespace {

/// The version of a larger value lies only in its record, which is cheaper than a further copy of
/// the value.
constexpr std::size_t kVersionedValueBytesMax = std::size_t{4} << 10;

KeyRange items_of_segments(const State& state, std::uint32_t database, std::uint32_t first,
                           std::uint32_t last) {
  const std::uint32_t epoch = state.database(database).epoch;
  KeyRange range;
  encode_bound(Space::Items, database, epoch, first * kCursorsPerSegment, range.begin);
  encode_bound(Space::Items, database, epoch, last * kCursorsPerSegment, range.end);
  range.end = end_of_prefix(range.end.substr(0, kSpacePrefixBytes + kSegmentBytes));
  return range;
}

KeyRange records_of_segments(std::uint32_t epoch, std::uint32_t first, std::uint32_t last) {
  KeyRange range;
  encode_version_key(epoch, {.position = first * kCursorsPerSegment}, range.begin);
  encode_version_key(epoch, {.position = last * kCursorsPerSegment}, range.end);
  range.end = end_of_prefix(std::move(range.end));
  return range;
}

}  // namespace

std::string_view Keyspace::version_in(const StoredItem& stored) const noexcept {
  return stored.version_epoch == state_.record_epoch ? stored.version : std::string_view();
}

const std::string& Keyspace::version_key(std::string_view key) {
  encode_version_key(state_.record_epoch, {cursor_of_key(key), key}, other_key_);
  return other_key_;
}

/// Puts `version_` into `stored` if that can carry it, and otherwise into the record of `key`.
void Keyspace::place_version(std::string_view key, StoredItem* stored) {
  state_.has_records = true;
  if (stored != nullptr && stored->item.value.size() <= kVersionedValueBytesMax) {
    stored->version = version_;
    stored->version_epoch = state_.record_epoch;
    state_.has_versioned_items = true;
  } else {
    change(version_key(key), version_);
  }
}

std::optional<std::string_view> Keyspace::find_version(std::string_view key) {
  // An item on disk is not read, so a damaged value does not hide its version.
  if (const std::optional<Overlay::Value> recent = overlay_.find_recent(item_key(key))) {
    const StoredItem stored = parse_item(recent->value_or("")).value_or(StoredItem{});
    if (const std::string_view version = version_in(stored); !version.empty()) {
      return version;
    }
  }
  return read(version_key(key));
}

void Keyspace::set_version(std::string_view key, std::string_view version) {
  KVF_CHECK(version.size() <= kVersionBytesMax);
  // Copy both arguments, because either may be a view that the next read invalidates.
  plain_key_.assign(key);
  version_.assign(version);
  std::optional<StoredItem> stored = load(plain_key_);
  if (!begin_write(plain_key_)) {
    return;
  }
  const bool had_version = stored && !std::exchange(stored->version, {}).empty();
  const bool fits =
      stored && !version_.empty() && stored->item.value.size() <= kVersionedValueBytesMax;
  if (stored && fits) {
    place_version(plain_key_, &*stored);
  }
  if (stored && (fits || had_version)) {
    encode_item(*stored, value_);
    change(item_key_, value_);
  }
  // The record is changed last, because that invalidates the view of the value.
  if (version_.empty()) {
    change(version_key(plain_key_), std::nullopt);
    effect_.demand.removed_record_bytes += other_key_.size() + kChangeOverheadBytes;
  } else if (!fits) {
    place_version(plain_key_, nullptr);
  }
}

void Keyspace::scan_versions(std::uint32_t first, std::uint32_t last, const RecordVisitor& visit) {
  KVF_CHECK(first <= last && last < kCursorEnd / kCursorsPerSegment);
  // The items come first, because a flush between the two scans then only updates their records.
  std::map<std::string, std::string, std::less<>> recent;
  const auto note_item = [&](std::string_view key, std::string_view value) {
    const std::string_view version = version_in(parse_item(value).value_or(StoredItem{}));
    if (const std::optional<KeyParts> parts = parse_key(Space::Items, key);
        parts && !version.empty()) {
      recent.emplace(parts->key, version);
    }
    return true;
  };
  for (std::uint32_t database = 0; database < state_.database_count(); ++database) {
    if (state_.database(database).counts.items != 0) {
      check(overlay_.scan_recent(items_of_segments(state_, database, first, last), note_item));
    }
  }
  bool goes_on = !has_fault();
  for (auto each = recent.begin(); goes_on && each != recent.end(); ++each) {
    goes_on = visit(each->first, each->second);
  }
  if (goes_on) {
    scan(records_of_segments(state_.record_epoch, first, last),
         [&](std::string_view key, std::string_view version) {
           key.remove_prefix(std::min(key.size(), kVersionKeyPrefixBytes));
           return recent.contains(key) || visit(key, version);
         });
  }
}

void Keyspace::scan_segments(std::uint32_t first, std::uint32_t last, const SegmentVisitor& visit) {
  KVF_CHECK(first <= last && last < kCursorEnd / kCursorsPerSegment);
  bool goes_on = true;
  const auto pass_item = [&](std::string_view key, std::string_view value) {
    const std::optional<KeyParts> parts = parse_key(Space::Items, key);
    const std::optional<StoredItem> stored = parse_item(value);
    if (!parts || !stored) {
      fail(Fault::Unreadable, "an item is malformed");
      return false;
    }
    goes_on = visit(parts->key, stored->item,
                    has_expired(stored->item) ? std::string_view() : version_in(*stored));
    return goes_on;
  };
  for (std::uint32_t database = 0; goes_on && database < state_.database_count(); ++database) {
    if (state_.database(database).counts.items != 0 && !is_hidden(database)) {
      scan(items_of_segments(state_, database, first, last), pass_item);
    }
  }
}

}  // namespace kvferry::durable
