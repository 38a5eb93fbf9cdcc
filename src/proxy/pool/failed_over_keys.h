// FailedOverKeys are the keys of one write that a failover route sends to a later child.
//
// The owner's copies are deleted only if that child acknowledges the write. A child that refuses
// it, as a read-only replica does, thus costs the owner no data.
//
// Lifetime: It copies what it needs from its arguments.
// Threads:  one worker.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

class FailedOverKeys {
 public:
  /// The key of `use` is called `name` in `owner`, and has `other_names` in the later children.
  void add(const PoolSnapshot& owner, const backend::KeyUse& use, std::string_view name,
           std::span<const std::string> other_names);

  /// Precedes the write. Returns false if the write must not be sent, because there is no room or
  /// an owner's outage is still shorter than `restart_wait`.
  bool reserve() const;
  /// Follows its acknowledgement.
  void commit() const;

 private:
  struct Key {
    std::shared_ptr<backend::DeleteLog> missed;
    std::shared_ptr<backend::DeleteLog> leftovers;
    backend::LogLimit limit;
    std::string record{};  // Packed, like the next. It is empty if the key is too long.
    std::string leftover_records{};
  };

  std::vector<Key> keys_;
  bool is_owner_awaited_ = false;
};

}  // namespace kvferry::pool
