#include "proxy/pool/failed_over_keys.h"

#include <algorithm>

#include "core/base/check.h"
#include "proxy/pool/diversion.h"

namespace kvferry::pool {

using backend::DeleteRecord;

void FailedOverKeys::add(const PoolSnapshot& owner, const backend::KeyUse& use,
                         std::string_view name, std::span<const std::string> other_names) {
  if (!owner.options.diversion.by_failover) {
    return;
  }
  std::uint64_t unused_random_state = 1;
  const placement::Placement* const homes =
      owner.diversion != nullptr ? owner.diversion->home.get() : owner.placement.get();
  KVF_CHECK(homes != nullptr);
  const std::uint32_t server = homes->select(name, unused_random_state);
  if (server == placement::kNoServer) {
    return;
  }
  const backend::BackendHealth& health = *owner.health[server];
  is_owner_awaited_ = is_owner_awaited_ || (health.is_awaited() && health.has_answered());
  Key& key = keys_.emplace_back(Key{.missed = owner.delete_logs[server],
                                    .leftovers = owner.leftovers[server].in_stand_ins,
                                    .limit = backend::log_limit_of(owner.options)});
  DeleteRecord record = use.record;
  for (const std::string& other : other_names) {
    record.key = other;
    if (use.access != backend::KeyAccess::Delete) {
      backend::pack_delete(record, key.leftover_records);
    }
  }
  // A bridge above the pool changes the protocol.
  record.key = name;
  if (owner.options.protocol == backend::Protocol::Redis) {
    record.kind = DeleteRecord::Kind::RedisKey;
    record.database += owner.options.redis.db_base;
  } else if (record.kind == DeleteRecord::Kind::RedisKey) {
    record = {.kind = DeleteRecord::Kind::MemcachedKey, .key = name};
  }
  backend::pack_delete(record, key.record);
}

bool FailedOverKeys::reserve() const {
  return !is_owner_awaited_ && std::ranges::all_of(keys_, [](const Key& key) {
    const bool has_room = !key.limit.refuses ||
                          key.missed->figures().bytes + key.record.size() <= key.limit.bytes_max;
    return has_room && !key.record.empty() &&
           key.leftovers->append(key.leftover_records, key.limit);
  });
}

void FailedOverKeys::commit() const {
  for (const Key& key : keys_) {
    // The writes that were in flight when the log became full may exceed its limit.
    key.missed->append(key.record, key.limit.refuses
                                       ? backend::LogLimit{.bytes_max = 2 * key.limit.bytes_max}
                                       : key.limit);
  }
}

}  // namespace kvferry::pool
