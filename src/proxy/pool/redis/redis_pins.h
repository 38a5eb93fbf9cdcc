// RedisPins owns one worker's pinned connections to one Redis server (redis_pin.h). It limits their
// number, and keeps idle ones for reuse.
// A pin is a connection reserved for one client's transaction or blocking command.
//
// Limits: at most max_pins are in use, and at most max_blocked of them for blocking commands.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/base/intrusive_list.h"
#include "core/call/redis_pin.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/key_places.h"
#include "proxy/backend/backoff.h"
#include "proxy/pool/redis/redis_pin.h"

namespace kvferry::pool {

/// An idle pin is closed after this long.
inline constexpr base::Millis kPinIdleMax{10000};

class RedisPins {
 public:
  explicit RedisPins(net::Loop& loop);
  RedisPins(const RedisPins&) = delete;
  RedisPins& operator=(const RedisPins&) = delete;
  /// No client may still hold a pin.
  ~RedisPins();

  /// Returns a pin with the settings of `lane`, which must outlive it. On failure it returns null
  /// and sets `why`, whose texts are valid until the next call.
  RedisPin* acquire(const PoolContext& context, backend::Backend& lane, call::PinUse use,
                    backend::Failure& why);
  /// Drops each held pin that has a key for which `is_here(key)` is false.
  template <typename IsHere>
  void drop_moved(IsHere is_here) {
    // NOLINTNEXTLINE(modernize-loop-convert): a notified client may acquire another pin
    for (std::size_t i = 0; i < pins_.size(); ++i) {
      if (pins_[i]->phase() == RedisPin::Phase::Held && !pins_[i]->has_all_keys(is_here)) {
        pins_[i]->drop("its keys are on another backend now");
      }
    }
  }
  /// Drops all held pins, because the server was replaced or removed.
  void drop_all();
  /// Closes the pins that have been idle since `oldest` or longer.
  void close_idle(base::SteadyTime oldest);
  /// Fails all outstanding calls.
  void shut();
  /// Whether no client holds a pin, and no call is outstanding.
  bool is_drained() const;

  // For RedisPin.
  // Stops counting `pin` towards the limits for `use`.
  void on_let_go(RedisPin& pin, call::PinUse use);
  /// Adds `pin` to the idle list.
  void keep(RedisPin& pin);
  /// Ends the back-off, because a connection has worked.
  void on_reached();
  /// Starts a back-off, during which no new connection is attempted.
  void on_unreachable(const backend::PoolOptions& options, std::uint64_t random);
  /// Schedules the destruction of the pins that are Gone, outside their own callbacks.
  void reap_later() { loop_.defer(reap_task_); }
  /// Returns scratch space that is valid for one request.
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
  base::List<RedisPin, IdlePinTag> idle_;  // Most recently released first.
  net::Timer idle_timer_;
  net::Task reap_task_;  // Destroys pins outside their own callbacks.
  redis::KeyPlaces places_;
  std::uint32_t counts_[2] = {};  // Pins in use, by call::PinUse.
  backend::Backoff backoff_{base::Millis(0), base::Millis(0)};
  base::SteadyTime closed_until_{};  // The end of the back-off.
  std::string refusal_;
};

}  // namespace kvferry::pool
