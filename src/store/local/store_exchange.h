// StoreExchange: carries the messages that are published at the embedded store to the workers that
// have subscribers for them.
//
//   PUBLISH on worker A --publish()--> inbox of worker B --take()--> StoreHub of B
//
// As with a single Redis server, all workers see all messages in one order, and PUBLISH returns the
// number of receivers. Both hold because subscribing, publishing and emptying an inbox take the
// same lock.
//
// Memory:  An inbox holds up to kInboxBytesMax, charged to the budget. While it is full, messages
//          for its worker are refused.
// Threads: Any. The lock is held for one lookup, whose cost grows with the number of patterns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/call/subscriptions.h"
#include "core/pubsub/subscription_counts.h"

namespace kvferry::local {

inline constexpr std::size_t kInboxBytesMax = std::size_t{64} << 20;

class StoreExchange {
 public:
  using Kind = call::ChannelKind;
  struct Message {
    Kind kind;  // Channel or Shard.
    std::string channel;
    std::string payload;
  };
  using Messages = std::vector<std::shared_ptr<const Message>>;
  /// Reports that an empty inbox has received a message. It runs on any thread, without the lock.
  using Wake = std::function<void()>;

  /// Workers are numbered from 0 to `workers` - 1. `budget` must outlive the exchange.
  /// Their number is not limited, but workers from 63 on may receive each other's messages.
  StoreExchange(std::size_t workers, base::MemoryBudget& budget)
      : budget_(budget),
        shared_(std::make_shared<pubsub::SharedSubscriptionCounts>()),
        inboxes_(workers) {}

  /// Starts to queue messages for `worker`, and to call `wake` for them.
  void open(std::size_t worker, Wake wake);
  /// Drops the inbox's messages and stops queuing. A concurrent publish() may still call `wake`.
  void close(std::size_t worker);

  /// Records that a session of `worker` subscribes to `name`. Returns the messages in the worker's
  /// inbox, which are older and must not reach that session.
  Messages join(std::size_t worker, Kind kind, std::string_view name);
  /// `is_last` means that no other session of `worker` is subscribed to `name`.
  void leave(std::size_t worker, Kind kind, std::string_view name, bool is_last);

  /// Publishes from `worker`, which must itself deliver `earlier` and then the message to its own
  /// sessions. Returns the number of receivers, or no value if an inbox is full and nothing was
  /// sent.
  /// In both cases `earlier` is overwritten with the messages taken from the inbox of `worker`.
  std::optional<std::uint64_t> publish(std::size_t worker, Kind kind, std::string_view channel,
                                       std::string_view payload, Messages& earlier);
  /// Empties the inbox of `worker`, and returns its messages.
  Messages take(std::size_t worker);

  /// Returns an exchange with channels of its own, and the same one for the same `name`. It lives
  /// as long as this one.
  StoreExchange& sibling(const std::string& name) {
    const std::lock_guard lock(siblings_mutex_);
    std::unique_ptr<StoreExchange>& found = siblings_[name];
    if (found == nullptr) {
      found = std::make_unique<StoreExchange>(inboxes_.size(), budget_);
    }
    return *found;
  }

  /// Returns the subscription counts of all workers.
  const std::shared_ptr<pubsub::SharedSubscriptionCounts>& shared_counts() const { return shared_; }

 private:
  struct Inbox {
    Messages messages;
    std::size_t bytes = 0;
    Wake wake;  // Null while the inbox is closed.
  };

  Messages empty(Inbox& inbox);
  /// Returns the inboxes whose bits are set in `workers`, except that of `worker`.
  std::vector<Inbox*> others(std::size_t worker, std::uint64_t workers);

  base::MemoryBudget& budget_;
  const std::shared_ptr<pubsub::SharedSubscriptionCounts> shared_;  // Its mutex guards the inboxes.
  std::vector<Inbox> inboxes_;
  std::mutex siblings_mutex_;
  std::map<std::string, std::unique_ptr<StoreExchange>> siblings_;
};

}  // namespace kvferry::local
