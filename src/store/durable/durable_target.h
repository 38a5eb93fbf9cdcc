// DurableTarget: a durable database as the target of one worker's memcached and Redis requests.
//
// Writes are answered after their commit. A read of cached data may be answered within send(). Its
// publish/subscribe channels are those of the embedded store.
//
// A pin keeps the state of one Redis client, such as its WATCH.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "core/base/memory_budget.h"
#include "core/call/target.h"
#include "core/net/loop.h"

namespace kvferry::local {
class StoreHub;
}

namespace kvferry::durable {

class Database;

/// A target refuses further requests while this much of them waits for the database. Sessions stop
/// reading long before that, at their limit of calls in flight, unless the values are large.
inline constexpr std::size_t kQueuedBytesMax = std::size_t{256} << 20;

class DurableTarget final : public call::Target {
 public:
  /// `loop`, `budget` and `hub` must outlive the target. A null hub disables publish/subscribe.
  DurableTarget(net::Loop& loop, std::shared_ptr<Database> database, base::MemoryBudget& budget,
                local::StoreHub* hub);
  /// No call may be unanswered. Pins may outlive the target, and are lost then.
  ~DurableTarget() override;
  DurableTarget(const DurableTarget&) = delete;
  DurableTarget& operator=(const DurableTarget&) = delete;

  const std::shared_ptr<Database>& database() const noexcept;
  /// Gives spare memory back. Call it about once a second.
  void trim();
  /// Announces the keys of the next requests.
  void prefetch(std::span<const std::string_view> keys);
  /// Answers all outstanding calls as failed.
  void shut();
  /// Returns whether no request is outstanding.
  bool is_drained() const;

  // call::Target
  void send(call::Call& call, const memcache::Request& request) override;
  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Explanation explain(const redis::Request& request) override;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  call::SubscriptionHub* hub(std::string_view channel) override;

 private:
  class Core;
  class Pin;

  std::shared_ptr<Core> core_;
};

}  // namespace kvferry::durable
