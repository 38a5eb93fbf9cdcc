// RedisStoreTarget: the embedded store as a target for Redis commands. It answers within send().
//
// Redis and memcached clients share the same items (store/local/redis/README.md). A transaction or
// a script is atomic for all other clients of both protocols. A transaction does not run if a
// watched key has changed.
//
// A pin holds the watched keys of one client.
//
// Source:  The command pages of redis.io. Error texts are those of redis-server 7.0.
// Threads: One worker. The store itself is shared by all workers.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "core/base/memory_budget.h"
#include "core/call/target.h"
#include "store/cache/key_watch.h"
#include "store/cache/store.h"
#include "store/local/redis/store_commands.h"
#include "store/local/store_clock.h"
#include "store/local/store_hub.h"

namespace kvferry::script {
struct Shared;
}  // namespace kvferry::script

namespace kvferry::local {

/// A reply buffer that has grown beyond this is freed after the reply.
inline constexpr std::size_t kRedisReplyBytesKept = std::size_t{64} * 1024;

/// A reply with several values is built whole. It is limited to this and, like any one client, to a
/// quarter of the memory limit.
inline constexpr std::size_t kStoreReplyBytesMax = std::size_t{256} << 20;

class RedisStoreTarget final : public call::Target {
 public:
  using call::Target::send;
  using Watches = std::list<store::KeyWatch>;

  /// All arguments must outlive this object. A null hub disables publish/subscribe, a null clock
  /// selects one that tests cannot move, and null `scripts` give the target its own.
  RedisStoreTarget(store::Store& store, const base::MemoryBudget& budget, StoreHub* hub = nullptr,
                   const StoreClock* clock = nullptr, StoreCommandStats* stats = nullptr,
                   script::Shared* scripts = nullptr);
  ~RedisStoreTarget() override;

  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  call::Explanation explain(const redis::Request& request) override;
  call::SubscriptionHub* hub(std::string_view /*channel*/) override { return hub_; }
  /// Pins serve only WATCH, because the store has no blocking commands.
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;

  /// Runs a ring's command on keys without a call, at a time that now_ms() has returned. Its reply
  /// in RESP2 replaces `text`, and is returned. The store must have no flash tier.
  std::string_view run_now(std::span<const std::string_view> args, std::uint32_t database,
                           std::int64_t now_ms, std::string& text);
  std::int64_t now_ms() const noexcept { return clock_.now_ms(); }
  store::Store& store() noexcept { return store_; }

  // The pins call these.
  /// Adds the keys of a WATCH.
  void watch(const redis::Request& request, Watches& watches);
  /// Ends all of `watches`.
  void unwatch(Watches& watches);
  /// Works like execute(), but answers with a null if one of `watches` has changed.
  void execute_if_same(call::Call& call, const redis::Block& block, const Watches& watches);

 private:
  struct Scripts;

  /// Returns the failure that the written reply reports, if any. `reply` must append to `reply_`.
  call::Failure run(const call::Origin& origin, const redis::Request& request, std::int64_t now_ms,
                    resp::ReplyWriter& reply);
  /// `reply` must append to `text`.
  void run_script(const call::Origin& origin, std::span<const std::string_view> args,
                  std::uint32_t database, std::int64_t now_ms, resp::ReplyWriter& reply,
                  std::string& text);
  /// Returns whether the sink has taken the reply. Otherwise it puts the pieces into `reply_`.
  bool offer_lent_pieces(call::Call& call);
  resp::ReplyWriter begin_reply(resp::Version version);
  std::size_t reply_bytes_max() const;
  std::string cut_reply_error() const;
  void answer(call::Call& call, const resp::ReplyWriter& reply, call::Failure failure = {});

  store::Store& store_;
  const base::MemoryBudget& budget_;
  const StoreClock& clock_;
  StoreCommands commands_;
  StoreHub* hub_;
  std::string reply_;
  std::unique_ptr<Scripts> scripts_;
};

}  // namespace kvferry::local
