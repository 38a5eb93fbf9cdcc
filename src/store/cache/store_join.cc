// Append and prepend for large values. The join runs without the lock, and is stored only if the
// item has not changed meanwhile.
#include "core/base/check.h"
#include "store/cache/shard.h"
#include "store/cache/store.h"

namespace kvferry::store {

namespace {

/// A join is tried at most this often if the item keeps changing.
constexpr int kJoinTries = 16;

std::uint64_t size_of(std::string_view part) {
  return part.size();
}
std::uint64_t size_of(const PendingValue& part) {
  return part.value_bytes();
}

bool copy_part(PendingValue& joined, std::string_view part, base::Instant now) {
  return joined.append(part, now);
}

bool copy_part(PendingValue& joined, const PendingValue& part, base::Instant now) {
  for (const Piece* piece = part.first(); piece != part.rest_piece(); piece = piece->next) {
    if (!joined.append(piece->view(), now)) {
      return false;
    }
  }
  return joined.append(part.rest(), now);
}

bool copy_base(PendingValue& joined, Shard::JoinBase& base, base::Instant now) {
  while (base.item.pieces.has_more()) {
    if (!joined.append(base.item.pieces.take(), now)) {
      return false;
    }
  }
  return joined.append(base.item.rest_view(), now);
}

/// Makes one attempt. Returns nothing if the item has changed meanwhile.
template <typename Part>
std::optional<StoreResult> try_join(const Store& store, Shard& shard, const Key& key,
                                    const StoreOptions& options, Part& part, base::Instant now) {
  const std::uint64_t part_bytes = size_of(part);
  const auto refused = [&](StoreStatus status) {
    return StoreResult{
        .status = status, .is_base64_key = options.is_base64_key, .value_bytes = part_bytes};
  };
  Shard::JoinBase base;
  shard.begin_join(key, options, now, base);
  if (base.status != StoreStatus::Stored) {
    return refused(base.status);
  }
  const std::uint64_t joined_bytes = base.item.value_bytes + part_bytes;
  if (!base.item.is_found || joined_bytes <= kInlineBytesMax) {
    // The item is gone, or the result is small enough to be joined under the lock.
    return shard.store(key, options, part, now);
  }
  if (store.is_too_large(key.bytes.size(), joined_bytes)) {
    return refused(StoreStatus::TooLarge);
  }
  if (base.item.lacks_value()) {
    StoreResult result = refused(StoreStatus::NotStored);
    result.is_on_flash = true;
    return result;
  }
  PendingValue joined;
  joined.begin(shard, joined_bytes);
  const bool is_append = options.mode == StoreMode::Append;
  const bool is_whole = is_append ? copy_base(joined, base, now) && copy_part(joined, part, now)
                                  : copy_part(joined, part, now) && copy_base(joined, base, now);
  return is_whole ? shard.finish_join(key, options, base, joined, now)
                  : refused(StoreStatus::NoMemory);
}

template <typename Part>
StoreResult join_parts(const Store& store, Shard& shard, const Key& key,
                       const StoreOptions& options, Part& part, base::Instant now) {
  for (int i = 0; i < kJoinTries; ++i) {
    const std::optional<StoreResult> result = try_join(store, shard, key, options, part, now);
    if (result.has_value()) {
      return *result;
    }
  }
  return StoreResult{.status = StoreStatus::NoMemory,
                     .is_base64_key = options.is_base64_key,
                     .value_bytes = size_of(part)};
}

}  // namespace

StoreResult Store::join(Shard& shard, const Key& key, const StoreOptions& options,
                        std::string_view part, base::Instant now) const {
  return join_parts(*this, shard, key, options, part, now);
}

StoreResult Store::join(Shard& shard, const Key& key, const StoreOptions& options,
                        PendingValue& part, base::Instant now) const {
  return join_parts(*this, shard, key, options, part, now);
}

}  // namespace kvferry::store
