// RedisPins: the connections to one Redis server that belong to one client each (redis_pin.h), as
// one worker has them: how many there may be, and those that wait for their next client.
//
// Limits:    max_pins in use, of which max_blocked may be for requests that wait. An idle one goes
//            after kPinIdleMax.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backend/backoff.h"
#include "base/clock.h"
#include "base/intrusive_list.h"
#include "call/redis_pin.h"
#include "net/loop.h"
#include "net/timer.h"
#include "pool/redis/redis_pin.h"
#include "protocol/redis_commands/key_places.h"

namespace kvferry::pool {

/// How long a connection waits for its next client.
inline constexpr base::Millis kPinIdleMax{10000};

class RedisPins {
 public:
  explicit RedisPins(net::Loop& loop);
  RedisPins(const RedisPins&) = delete;
  RedisPins& operator=(const RedisPins&) = delete;
  /// No client may have one.
  ~RedisPins();

  /// A connection as those of `lane`, which outlives it. Null: there is none, for the reason in
  /// `why`, whose texts are valid until the next call.
  RedisPin* acquire(const PoolContext& context, backend::Backend& lane, call::PinUse use,
                    backend::Failure& why);
  /// Takes those from their clients that have a key for which `is_here(key)` is false.
  template <typename IsHere>
  void drop_moved(IsHere is_here) {
    // NOLINTNEXTLINE(modernize-loop-convert): whoever is told may acquire another
    for (std::size_t i = 0; i < pins_.size(); ++i) {
      if (pins_[i]->phase() == RedisPin::Phase::Held && !pins_[i]->has_all_keys(is_here)) {
        pins_[i]->drop("its keys are on another backend now");
      }
    }
  }
  /// The server is another one now, or gone: takes all from their clients.
  void drop_all();
  /// Closes those that have waited for a client since before `oldest`, or since then.
  void close_idle(base::SteadyTime oldest);
  /// Fails what is outstanding.
  void shut();
  /// No client has one, and nothing is outstanding.
  bool is_drained() const;

  // For RedisPin.
  void on_let_go(RedisPin& pin, call::PinUse use);
  /// `pin` waits for its next client.
  void keep(RedisPin& pin);
  void on_reached();
  /// Others are not tried before some time has passed.
  void on_unreachable(const backend::PoolOptions& options, std::uint64_t random);
  void reap_later() { loop_.defer(reap_task_); }
  /// To be used within one request.
  redis::KeyPlaces& places() { return places_; }

 private:
  RedisPin* find_idle(const backend::Backend& lane);
  RedisPin& make(const PoolContext& context, backend::Backend& lane);
  std::uint32_t& count_of(call::PinUse use) { return counts_[static_cast<std::size_t>(use)]; }
  bool is_full(const backend::RedisOptions& options, call::PinUse use);
  void reap();
  void on_idle_timer();

  net::Loop& loop_;
  std::vector<std::unique_ptr<RedisPin>> pins_;
  base::List<RedisPin, IdlePinTag> idle_;  // The one that came last is the first.
  net::Timer idle_timer_;
  net::Task reap_task_;  // They are destroyed outside of their own callbacks.
  redis::KeyPlaces places_;
  std::uint32_t counts_[2] = {};  // In use, by what for.
  backend::Backoff backoff_{base::Millis(0), base::Millis(0)};
  base::SteadyTime closed_until_{};  // No new connection is tried before.
  std::string refusal_;
};

}  // namespace kvferry::pool
