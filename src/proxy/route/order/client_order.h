// ClientOrder makes a client's requests for one key take effect in the order sent, through any tree
// of routes. A request without a key is ordered with all others of its client.
//
// A pool keeps the order of what it is sent, so most requests pass straight through. A route that
// may send a sub-request later takes a Hold on the request that is passing, and the client's
// conflicting requests then wait until that hold ends.
//
//   send() --no conflict--> next target --no hold--> done
//      \--> waiting --------/          \--> held --the last hold ends--> done
//
// A request that waits or is held has a Turn, which stands in one line for each of its keys, and in
// one for its client. Requests join all their lines at once, so they cannot deadlock.
//
// Limit:    Waiting requests are charged to the memory budget.
// Lifetime: It must outlive its holds. A worker's trees share one, so it outlasts reloads.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/object_pool.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/request/held_request.h"

namespace kvferry::route {

/// A request with more keys than this is ordered like one without a key.
inline constexpr std::size_t kOrderedKeysMax = 256;

/// Which later requests for its keys may pass while a request is held.
enum class Followers : std::uint8_t {
  /// Reads may follow a read. A write may follow one with the same command, which takes the same
  /// steps through the same pools.
  Alike,
  None,
};

class ClientOrder {
  struct Turn;

 public:
  /// A waiting request shares the ownership of its next target.
  using Next = std::shared_ptr<call::Target>;

  struct Releaser {
    void operator()(Turn* turn) const;
  };
  using Hold = std::unique_ptr<Turn, Releaser>;

  /// `loop` and `budget` must outlive this object.
  ClientOrder(net::Loop& loop, base::MemoryBudget& budget);
  ClientOrder(const ClientOrder&) = delete;
  ClientOrder& operator=(const ClientOrder&) = delete;
  ~ClientOrder();

  /// Sends a complete request to `next`, now or when its turn has come.
  void send(call::Call& call, const memcache::Request& request, const Next& next);
  void send(call::Call& call, const request::RedisCommandOrBlock& ask, const Next& next);
  /// Returns a pin whose requests are ordered like those without a key, or null for null.
  call::RedisPinPtr order_pin(call::RedisPinPtr pin);

  /// Holds the request of `client` that send() or resume() is passing on. Elsewhere the result is
  /// empty, so a route that sends to a child later must hold the request if that child takes holds.
  Hold hold(call::ClientId client, Followers followers);
  /// Runs `step`, a later step of the request that `held` holds, so that the routes which it
  /// reaches can hold that request too. `held` may be empty, and may end within `step`.
  template <typename Step>
  static void resume(const Hold& held, call::ClientId client, Step step) {
    if (held == nullptr) {
      step();
      return;
    }
    ++held->holds;
    const Hold kept(held.get());
    Passing passing{.client = client, .turn = kept.get()};
    Passing* const outer = std::exchange(kept->order.passing_, &passing);
    step();
    kept->order.passing_ = outer;
  }
  /// Works like hold(), until `call`, which belongs to the request, is answered.
  void hold_until_reply(call::Call& call, Followers followers);

  /// Notes that a child has yet to run a Redis write that its client has been answered for. A pool
  /// has a connection for each database and RESP version, so a request that reaches another
  /// database or has another version waits until all such holds of the client have ended.
  Hold hold_lagging(call::ClientId client, resp::Version version);

  /// A route that gets a request while a mark is set shares that mark until all its children have
  /// answered. The sender can thus tell that a request lags although it has its reply.
  using LagMark = std::shared_ptr<const bool>;
  const LagMark* lag_mark() const { return lag_mark_; }
  /// Returns the earlier mark. Either may be null.
  const LagMark* set_lag_mark(const LagMark* mark) { return std::exchange(lag_mark_, mark); }

  /// Sends the requests whose turn has come. The event loop calls this.
  void send_due();

 private:
  class Pin;
  class ReplyWatch;

  /// A turn's place in the line for one key, or for its client.
  struct Place {
    std::uint64_t line = 0;
    bool is_written = false;
    Turn* turn = nullptr;
    Place* before = nullptr;
    Place* after = nullptr;
  };
  struct Turn {
    explicit Turn(ClientOrder& owner) : order(owner) {}

    ClientOrder& order;
    std::vector<Place> places;  // The first is in the client's line. Empty until it joins them.
    std::uint32_t command = 0;
    std::uint32_t holds = 0;
    Followers followers = Followers::Alike;
    bool is_sent = false;  // The next target has returned from taking the request.
    bool is_due = false;   // It is in `due_`.
    bool is_behind_keyless = false;
    bool awaits_lagging = false;
    std::optional<resp::Version> lagging;  // Set if it stands for its client's lagging writes.
    // These are set while it waits.
    call::Call* call = nullptr;
    Next next;
    request::HeldRequest request;
    std::size_t charged_bytes = 0;

    bool is_keyless() const { return places.size() == 1; }
  };
  /// The request that is being passed on.
  struct Passing {
    call::ClientId client = 0;
    Turn* turn = nullptr;  // Null until it needs one.
  };

  template <typename Request>
  void admit(call::Call& call, const Request& request, const Next& next, bool is_pinned);
  template <typename Request>
  void pass_on(call::Call& call, const Request& request, call::Target& next, Turn* turn,
               bool is_pinned);
  template <typename Request>
  void join_lines(Turn& turn, call::ClientId client, const Request& request, bool is_pinned);

  /// These append a place for each key. They return false if the request counts as keyless.
  static bool add_keys(Turn& turn, const memcache::Request& request);
  bool add_keys(Turn& turn, const request::RedisCommandOrBlock& ask);
  bool add_keys(Turn& turn, const redis::Request& request);
  std::vector<Place*>& bucket_of(std::uint64_t line) { return ends_[line % kBuckets]; }
  Place* end_of(std::uint64_t line);
  void replace_end(std::uint64_t line, Place* old_end, Place* new_end);

  static bool may_overtake_lagging(call::ClientId /*client*/,
                                   const memcache::Request& /*request*/) {
    return false;
  }
  bool may_overtake_lagging(call::ClientId client, const request::RedisCommandOrBlock& ask);
  bool may_go(const Turn& turn);
  void on_sent(Turn& turn);
  void end(Turn& turn);
  void recheck(const Place* place);

  static constexpr std::size_t kBuckets = 1024;

  net::Loop& loop_;
  base::MemoryBudget& budget_;
  Passing* passing_ = nullptr;
  const LagMark* lag_mark_ = nullptr;
  std::size_t lined_up_ = 0;               // The turns that stand in lines.
  std::vector<std::vector<Place*>> ends_;  // The last place of each line, by its hash.
  std::vector<Turn*> due_;                 // Waiting turns whose conflict may have ended.
  net::Task due_task_;
  redis::KeyPlaces keys_;
  base::ObjectPool<Turn> turns_;
  base::ObjectPool<ReplyWatch> watches_;
};

}  // namespace kvferry::route
