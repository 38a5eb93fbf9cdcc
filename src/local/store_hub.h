// StoreHub: publish/subscribe of the embedded store, as one worker sees it. Messages of other
// workers come through the StoreExchange.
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

#include "call/channel_table.h"
#include "call/failure.h"
#include "call/subscriptions.h"
#include "local/store_exchange.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/reply_writer.h"
#include "pubsub/pubsub_stats.h"

namespace kvferry::local {

class StoreHub final : public call::SubscriptionHub {
 public:
  /// `exchange` outlives it. `post` runs what it is given on this worker; it may be called from any
  /// thread, also when the hub is no more: then what it is given must not run.
  StoreHub(StoreExchange& exchange, std::size_t worker,
           std::function<void(std::function<void()>)> post);
  /// No session may hear anything any more.
  ~StoreHub();
  StoreHub(const StoreHub&) = delete;
  StoreHub& operator=(const StoreHub&) = delete;

  /// Runs PUBLISH, SPUBLISH and PUBSUB, whose counts of arguments are good. Returns the failure
  /// that the written reply reports, if any.
  call::Failure run(const redis::Command& command, std::span<const std::string_view> args,
                    resp::ReplyWriter& reply);

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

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
  std::string text_;     // Of the message that is being delivered.
  std::string scratch_;  // Of call::MessageText.
};

}  // namespace kvferry::local
