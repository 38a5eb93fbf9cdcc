// StoreExchange: takes messages that are published at the embedded store to the workers whose
// sessions hear them.
//
//   PUBLISH on worker A --publish()--> counts say who hears it --> inbox of worker B --take()-->
//                                                                  StoreHub of B
//
// All workers see the messages of all publishers in one order, and PUBLISH answers with the number
// of sessions that get the message, as one server does: both hold because subscribing, publishing
// and emptying an inbox take one lock.
//
// Memory:    an inbox holds kInboxBytesMax, charged to the budget; while one is full nothing that
//            its worker should hear can be published.
// Threads:   any. One lock, held for a look-up; matching patterns takes longer the more there are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_budget.h"
#include "call/subscriptions.h"
#include "pubsub/subscription_counts.h"

namespace kvferry::local {

/// Bytes of messages that may wait for one worker.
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
  /// Called on any thread, without a lock: there are messages after there were none.
  using Wake = std::function<void()>;

  /// For workers that are numbered from 0 up to `workers`. `budget` outlives it.
  StoreExchange(std::size_t workers, base::MemoryBudget& budget)
      : budget_(budget),
        shared_(std::make_shared<pubsub::SharedSubscriptionCounts>()),
        inboxes_(workers) {}

  /// From now on messages are kept for `worker`, and `wake` is called about them.
  void open(std::size_t worker, Wake wake);
  void close(std::size_t worker);

  /// A session of `worker` hears `name`. What was published before comes back: it is not for that
  /// session.
  Messages join(std::size_t worker, Kind kind, std::string_view name);
  /// `is_last`: no other session of `worker` hears it.
  void leave(std::size_t worker, Kind kind, std::string_view name, bool is_last);

  /// Publishes on `worker`, whose own sessions are left to it: they get `earlier` first. Returns
  /// how many sessions hear the message; none: an inbox is full, and nobody does.
  std::optional<std::uint64_t> publish(std::size_t worker, Kind kind, std::string_view channel,
                                       std::string_view payload, Messages& earlier);
  /// What has come for `worker`.
  Messages take(std::size_t worker);

  /// Who hears what, on all workers.
  const std::shared_ptr<pubsub::SharedSubscriptionCounts>& shared_counts() const { return shared_; }

 private:
  struct Inbox {
    Messages messages;
    std::size_t bytes = 0;
    Wake wake;  // Null: closed.
  };

  Messages empty(Inbox& inbox);
  /// The inboxes of other workers than `worker` whose bits are in `workers`.
  std::vector<Inbox*> others(std::size_t worker, std::uint64_t workers);

  base::MemoryBudget& budget_;
  const std::shared_ptr<pubsub::SharedSubscriptionCounts> shared_;  // Its mutex is the one lock.
  std::vector<Inbox> inboxes_;
};

}  // namespace kvferry::local
