// EmbeddedItems: the embedded store in Redis's protocol, called directly.
//
// Threads: that of the engine.
#pragma once

#include <cstdint>
#include <string>

#include "ring/stores/strings/items.h"
#include "store/cache/store_hold.h"
#include "store/local/redis_store_target.h"

namespace kvferry::convergence {

class EmbeddedItems final : public Items {
 public:
  /// Both arguments must outlive this object, and the store must have no flash tier.
  EmbeddedItems(local::RedisStoreTarget& target, VersionTable& table) noexcept
      : target_(target), table_(table) {}
  virtual ~EmbeddedItems() = default;

  /// Precedes each operation, during which the time stands still.
  void begin();

  std::string_view run(const StoreCommand& command) override {
    return target_.run_now(command.words, now_ms_, reply_);
  }
  Probed probe(std::string_view key, bool with_value, Expiry expected) override;
  std::optional<TableEntry> find_record(std::string_view key) override { return table_.find(key); }
  std::optional<TableEntry> swap_record(std::string_view key, const TableEntry& entry) override {
    return table_.put(key, entry);
  }
  void prefetch(std::span<const std::string_view> keys, bool with_records) override;
  void set_isolated(bool is_isolated) override;

 private:
  local::RedisStoreTarget& target_;
  VersionTable& table_;
  std::int64_t now_ms_ = 0;
  std::optional<store::StoreHold> hold_;
  std::string reply_;
  std::string value_;
};

}  // namespace kvferry::convergence
