// StoreHub: one worker's part of the embedded store's publish/subscribe. Messages from other
// workers arrive through the StoreExchange.
//
// Source:    redis-server 7.0.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/call/channel_table.h"
#include "core/call/failure.h"
#include "core/call/subscriptions.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/pubsub/pubsub_stats.h"
#include "store/local/store_exchange.h"

namespace kvferry::local {

class StoreHub final : public call::SubscriptionHub {
 public:
  /// `exchange` must outlive the hub. `post` runs a function on this worker. Any thread may call
  /// it, even after the hub is destroyed, and it must then drop the function.
  StoreHub(StoreExchange& exchange, std::size_t worker,
           std::function<void(std::function<void()>)> post);
  /// No subscription may be left.
  ~StoreHub();
  StoreHub(const StoreHub&) = delete;
  StoreHub& operator=(const StoreHub&) = delete;

  /// Runs PUBLISH, SPUBLISH or PUBSUB, whose arity the caller must have checked. Returns the
  /// failure that the written reply reports, if any.
  call::Failure run(const redis::Command& command, std::span<const std::string_view> args,
                    resp::ReplyWriter& reply);

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

  /// Publishes the messages of a script (store/script/messages.h).
  void publish_all(std::string_view messages);
  const std::shared_ptr<pubsub::SharedSubscriptionCounts>& shared_counts() const {
    return exchange_.shared_counts();
  }
  const std::shared_ptr<pubsub::PubsubStats>& shared_stats() const { return stats_; }

 private:
  call::Failure publish(call::ChannelKind kind, std::string_view channel, std::string_view payload,
                        resp::ReplyWriter& reply);
  void deliver(call::ChannelKind kind, std::string_view channel, std::string_view payload);
  void deliver_to(const call::Channel& channel, std::span<const std::string_view> words);
  void deliver_all(const StoreExchange::Messages& messages);
  void take_inbox() { deliver_all(exchange_.take(worker_)); }
  bool leave(call::Channel& channel, call::Subscriber& subscriber);

  StoreExchange& exchange_;
  const std::size_t worker_;
  std::shared_ptr<pubsub::PubsubStats> stats_;
  call::ChannelTable<call::Channel> channels_;
  std::string text_;     // The message that is being delivered.
  std::string scratch_;  // For call::MessageText.
};

}  // namespace kvferry::local
