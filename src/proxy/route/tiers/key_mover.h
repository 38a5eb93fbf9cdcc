// KeyMover does the work of `kvferry pool resize` on the keys: it counts them, removes leftovers,
// and moves those that no client uses. A MoveControl says which of these tasks is due.
//
// It works in rounds, each of which lists the keys of the servers. To move a key, the route copies
// and deletes it as it does for a write, so its FillGate orders the move with the clients'
// requests.
//
//   Waiting --an order is not done--> Working --the round ends, or the order changes--> Waiting
//
// Only a round that finds no work and has no error completes an order, and only for as long as the
// placements stay. The servers hold all state, so a task that is interrupted simply starts again.
//
// Lifetime: What Setup refers to must outlive it. It may be destroyed only when idle.
// Threads:  It is used on one worker, and only one worker has it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/log.h"
#include "core/call/reply_callbacks.h"
#include "core/net/timer.h"
#include "proxy/placement/placement.h"
#include "proxy/route/tiers/key_lister.h"
#include "proxy/route/tiers/move_control.h"
#include "proxy/route/tiers/tag_mover.h"
#include "proxy/route/tiers/tier_route.h"

namespace kvferry::route {

/// This many keys are moved at a time, which limits the load on the servers and the memory.
inline constexpr std::size_t kMovesInFlightMax = 16;
/// This many keys are measured at a time.
inline constexpr std::size_t kMeasuresInFlightMax = 512;
/// The log names at most this many keys with two values, each only once.
inline constexpr std::size_t kLoggedKeysMax = 10'000;
/// An idle mover looks for a new order at this interval.
inline constexpr base::Millis kMoveOrderInterval{20};
/// The pause after a failed round. It doubles, up to the maximum, while rounds fail.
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
    std::shared_ptr<MoveControl> control;
  };

  /// It starts in a later event-loop iteration.
  explicit KeyMover(const Setup& setup);

  /// Sends nothing more. is_idle() becomes true when the requests in flight are answered.
  void stop();
  bool is_idle() const { return !is_busy() && (!tags_ || tags_->is_idle()); }

 private:
  enum class State : std::uint8_t { Waiting, Working, Stopped };

  /// A pool as it was when the round began.
  struct Side {
    call::Target& pool;
    std::shared_ptr<const placement::Placement> placement{};
    std::vector<std::string> servers{};  // The identity of each, which is empty if it is unknown.

    bool is_current() const;
    void assign(const ServerIdentities& identities);
    const std::string& server_of(std::string_view name) const;
  };

  bool is_busy() const { return in_flight_ != 0 || !lister_.is_idle(); }
  void on_timer();
  void begin_round();
  std::vector<ListedServer> servers_to_list() const;
  void step();
  void end_round();
  void wait();
  /// Returns why the round cannot go on, or an empty text.
  std::string_view obstacle() const;
  void fail(std::string_view reason);
  void fail_key(std::string_view key, std::string_view error);

  MoveTask task() const { return order_.order.task; }
  bool is_counting() const {
    return task() == MoveTask::Count || task() == MoveTask::CountLeftovers;
  }
  const std::string& listed_server();
  bool may_have_work(std::string_view key);
  bool has_work(std::string_view name, bool is_base64);
  /// Returns whether the key has yet to be measured.
  bool count(std::string_view key);
  KeyFlow& flow_of(std::string_view name);
  void measure(const std::string& key);
  void try_to_read(const std::string& key, redis::CommandId command);
  void examine(const std::string& key);
  void ask_for_spelling(const std::string& key);
  void work_on(std::string_view name, bool is_base64);
  void remove(std::string_view name, bool is_base64);
  void move(std::string_view name, bool is_base64);
  void send_to_listed(call::Call& call, memcache::Command command, std::string_view line);
  void send_to_listed(call::Call& call, redis::CommandId command,
                      std::initializer_list<std::string_view> words);
  template <typename OnReply>
  call::Call& make_call(std::string_view key, OnReply on_reply, bool takes_errors = false);

  Setup setup_;
  bool is_redis_;
  net::Task step_task_;
  net::Timer timer_;
  KeyLister lister_;
  std::optional<TagMover> tags_;  // Only for Redis.
  State state_ = State::Waiting;
  MoveControl::NumberedOrder order_;
  MoveReport report_;
  base::Millis pause_{0};
  base::SteadyTime next_round_at_{};
  std::size_t in_flight_ = 0;
  std::uint32_t slices_ = 1;  // A round lists each server once for each such slice of its keys.
  std::set<std::size_t> logged_keys_;  // Their hashes.

  // These describe the current round.
  Side cold_;
  Side warm_;
  KeyCounts counts_;
  std::vector<std::string> large_keys_;  // Those of the batch that have yet to be tried.
  std::uint64_t found_ = 0;
  bool is_cut_ = false;  // A server's list was incomplete.
  std::string error_;    // The first one.
};

}  // namespace kvferry::route
