// KeyMover finishes a warm-up with `move: true`: it moves the keys that no client uses.
//
// It works in rounds. A round lists the keys of each server of the warm pool, and finds those that
// the warm pool places on that server and the cold pool elsewhere. The route copies and deletes
// each as it does for a write, so its FillGate orders the move with the clients' requests.
//
//   Waiting --timer--> Moving --a round has found keys, or has failed--> Waiting
//                        \--a round has found none--> Done --a placement changes--> Waiting
//
// Only a round without keys and without errors proves that the move is complete. The servers hold
// all state, so a move that is interrupted simply starts again.
//
// Lifetime: What Setup refers to must outlive it. It may be destroyed only when idle.
// Threads:  It is used on one worker, and only one worker has it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/counter.h"
#include "core/base/log.h"
#include "core/call/reply_callbacks.h"
#include "core/net/timer.h"
#include "proxy/placement/placement.h"
#include "proxy/route/tiers/key_lister.h"
#include "proxy/route/tiers/tier_route.h"

namespace kvferry::route {

/// This many keys are moved at a time, which limits the load on the servers and the memory.
inline constexpr std::size_t kMovesInFlightMax = 16;
/// The pause between two rounds. It doubles, up to the maximum, while rounds fail.
inline constexpr base::Millis kMovePauseMin{250};
inline constexpr base::Millis kMovePauseMax{30'000};

class KeyMover {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    base::Log& log;
    TierRoute& route;
    call::Target& cold;  // Both are pools of servers.
    call::Target& warm;
    base::Counter* moved = nullptr;    // The number of keys. Either counter may be null.
    base::Counter* is_done = nullptr;  // 1 while the move is complete.
  };

  /// It starts in a later event-loop iteration.
  explicit KeyMover(const Setup& setup);

  /// Sends nothing more. is_idle() becomes true when the requests in flight are answered.
  void stop();
  bool is_idle() const { return in_flight_ == 0 && lister_.is_idle(); }

 private:
  enum class State : std::uint8_t { Waiting, Moving, Done, Stopped };
  using Placement = std::shared_ptr<const placement::Placement>;

  void on_timer();
  void step();
  void end_round();
  /// Returns why keys cannot be moved now, or an empty text.
  std::string_view obstacle() const;
  void fail(std::string_view reason);
  void fail_key(std::string_view key, std::string_view error);
  void set_state(State state);

  bool may_have_to_move(std::string_view key);
  bool has_to_move(std::string_view name, bool is_base64);
  void examine(const std::string& key);
  void ask_for_spelling(const std::string& key);
  void move(std::string_view name, bool is_base64);
  template <typename OnReply>
  call::Call& make_call(std::string_view key, OnReply on_reply);

  Setup setup_;
  bool is_redis_;
  std::string cold_name_;
  std::string warm_name_;
  net::Task step_task_;
  net::Timer timer_;
  KeyLister lister_;
  State state_ = State::Waiting;
  base::Millis pause_ = kMovePauseMin;
  std::size_t in_flight_ = 0;
  std::uint64_t moved_ = 0;

  // These describe the current round.
  Placement cold_placement_;
  Placement warm_placement_;
  std::uint64_t found_ = 0;
  bool is_cut_ = false;  // A server's list was incomplete.
  std::string error_;    // The first one.
};

}  // namespace kvferry::route
