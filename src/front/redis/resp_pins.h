// RespPins: what a client of Redis keeps at its target beyond its requests (call/redis_pin.h): the
// keys that it watches, its transaction where the server queues it, and the request that waits.
//
//   Nothing --WATCH, or a command within MULTI--> Held --EXEC, DISCARD, UNWATCH, RESET--> Nothing
//                                                  \--lost, silent for too long--> Forgone --^
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "call/redis_pin.h"
#include "call/target.h"
#include "net/timer.h"

namespace kvferry::front {

struct RespPins {
  /// Whether the server queues: it is told MULTI before the first command with a key, which waits
  /// for the answer.
  enum class Queueing : std::uint8_t { No, Asked, Yes, Refused };

  explicit RespPins(net::Timer::Callback on_idle) : idle_timer(on_idle) {}

  /// A transaction that begins now has to run where the pin is, or not at all.
  bool is_bound() const { return held != nullptr || is_forgone; }
  /// `target` is where the client's requests go now; a reload may have changed it.
  bool is_lost(const call::Target* target) const {
    return is_forgone || (held != nullptr && (held->is_lost() || target != held_at));
  }
  void unbind() {
    held.reset();
    idle_timer.cancel();
    place = {};
    watched_bytes = 0;
    queueing = Queueing::No;
    refusal.clear();
    is_forgone = is_watching = owes_kept = false;
  }

  call::RedisPinPtr held;
  const call::Target* held_at = nullptr;
  call::BlockPlace place;         // Where its keys are.
  std::size_t watched_bytes = 0;  // Of all WATCH.
  Queueing queueing = Queueing::No;
  std::string refusal;  // Why the server does not queue.
  net::Timer idle_timer;
  bool is_forgone = false;   // The client was silent for too long: its transaction must not run.
  bool is_watching = false;  // A WATCH was answered well.
  bool owes_kept = false;    // Commands without a key came before; the server has not got them.

  call::RedisPinPtr waiting;           // Of the one request that waits.
  call::Call* waiting_call = nullptr;  // Null: none does.
};

}  // namespace kvferry::front
