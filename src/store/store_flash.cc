// The operations of a store that has a flash log.
#include "base/check.h"
#include "store/flash_mover.h"
#include "store/shard.h"
#include "store/store.h"

namespace kvferry::store {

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
  if (config_.flash == nullptr || entry.key_bytes != item.key.size() ||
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
