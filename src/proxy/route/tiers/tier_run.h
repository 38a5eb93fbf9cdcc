// TierRun serves one request of a TierRoute. It decides the order of the steps, and a subclass
// supplies the commands of its protocol. A request skips the parts that its Plan does not need.
//
//   read the front --miss--> probe, fetch and fill --> forward to the owner --> invalidate
//
// A key that both children keep on one server is neither copied nor invalidated. If a KeyMover
// finds a key in both children, the front has the live value, unless a client has bypassed the
// route. In that case (TierRoute::keeps_two_values) the run compares the values before it
// invalidates.
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "proxy/route/tiers/fill_gate.h"
#include "proxy/route/tiers/tag_mover.h"
#include "proxy/route/tiers/tier_route.h"

namespace kvferry::route {

/// A request fails if concurrent writes have prevented this many attempts to copy its key. The
/// pause before an attempt grows by a millisecond each time.
inline constexpr std::uint32_t kCopyTriesMax = 100;

/// One step asks for at most this many keys, so that a wide request does not overflow the queue of
/// a server.
inline constexpr std::size_t kKeysPerStepMax = 256;

/// The error of a KeyMover's request for a key that has another value in each child.
inline constexpr std::string_view kTwoValuesError =
    "the key has different values on its old and its new server, so both are kept; delete the "
    "wrong one on its server";

class TierRun : public StepRun {
 public:
  explicit TierRun(TierRoute& route) : StepRun(route), tiers_(route) {}

 protected:
  static constexpr std::size_t kFront = TierRoute::kFront;
  static constexpr std::size_t kBack = TierRoute::kBack;

  /// Whether the keys that the front lacks are copied there before the owner gets the request.
  enum class Copying : std::uint8_t { None, Tried, Required };
  struct Plan {
    bool reads_front = false;  // A hit in the front answers the request.
    bool is_plain = false;     // The reply to fetch() has all that the request asks for.
    bool falls_back = false;   // The back may answer if the front fails.
    Copying copying = Copying::None;
  };
  enum class Found : std::uint8_t {
    Item,
    Nothing,
    CachedMiss,  // Only in the front.
    Uncopyable,  // Only in the back: an item that is stale, or whose TTL is unknown.
    Error,
  };

  // The reply to the client's request has slot 0, and each key has four more.
  static constexpr std::size_t kMainSlot = 0;
  static std::size_t value_slot(std::size_t key) { return 1 + 4 * key; }
  static std::size_t status_slot(std::size_t key) { return 2 + 4 * key; }
  static std::size_t ttl_slot(std::size_t key) { return 3 + 4 * key; }
  static std::size_t dump_slot(std::size_t key) { return 4 + 4 * key; }

  virtual Plan make_plan() = 0;
  virtual void ask_front() = 0;
  virtual Found found_in_front() = 0;
  /// May ask the front whether it has `key`. It leaves ":1" in the status slot if so.
  virtual void probe(std::size_t /*key*/) {}
  /// Reads `key` and its TTL from the back, into the value slot.
  virtual void fetch(std::size_t key) = 0;
  /// Sends a second request if the reply to fetch() calls for one.
  virtual void fetch_more(std::size_t key) = 0;
  /// With an Error, it leaves that error in the status slot.
  virtual Found found_in_back(std::size_t key) = 0;
  /// Stores the fetched item, or a cached miss, in the front. The reply goes to the status slot.
  virtual void fill(std::size_t key, bool replaces) = 0;
  /// Deletes `key`. The reply goes to the status slot.
  virtual void erase(std::size_t child, std::size_t key) = 0;
  /// May ask the back for the type of the only key. The reply goes to the status slot.
  virtual void ask_type() {}
  /// Reads the only key in a form that has_same_value() can compare.
  virtual void read_value(std::size_t child, std::size_t slot) = 0;
  /// Also returns true if `back` has no value.
  virtual bool has_same_value(const request::RouteReply& front,
                              const request::RouteReply& back) = 0;
  /// Answers from the reply to ask_front(), fetch() or the client's request.
  virtual void answer_from(std::size_t slot) { answer_like(reply(slot)); }

  const Plan& plan() const { return plan_; }
  const FillOptions& options() const { return tiers_.options(); }
  base::SteadyTime fetched_at(std::size_t key) const { return states_[key].fetched_at; }
  bool is_warm_up() const { return tiers_.is_warm_up(); }
  bool is_front_owner() const { return tiers_.owner() == kFront; }

 private:
  using Step = void (TierRun::*)();
  struct KeyState {
    FillGate gate;
    bool is_fetched = false;
    Overlap overlap = Overlap::None;
    base::SteadyTime fetched_at{};
  };

  bool step() final;

  // Each step sets `next_`, unless it is the last.
  void start();
  void choose_plan();
  void attempt();
  void on_front();
  void send_probes();
  void send_fetches();
  void on_fetched();
  void send_fills();
  void on_filled();
  void try_again();
  void read_both_values();
  void compare_values();
  void begin_writes();
  void send_to_owner();
  void invalidate();
  void on_done();
  void on_fallen_back();
  void end_lagging_fills();

  /// Visits the next part of the keys. Returns false, and goes on with `again`, if more remain.
  template <typename Visit>
  bool visit_keys(Step again, Visit visit);
  /// Returns false, and answers or sleeps, if a script must wait for the keys of its hash tags.
  bool has_moved_tags();
  void fill_if_allowed(std::size_t key);
  /// Returns whether `key` had a fill. One that a replica of the front still lacks stays open.
  bool end_fill(std::size_t key);
  /// Updates the overlap of each key. Returns false, and sleeps, if one is still pending.
  bool compare_children();
  bool is_move() const { return options().moves && client() == tiers_.mover_client(); }
  bool is_written(std::size_t key) const { return keys().is_written(key) || is_move(); }
  bool is_shared(std::size_t key) const { return states_[key].overlap == Overlap::Whole; }
  /// Returns why a written key cannot be deleted from the other child, or an empty text.
  std::string_view overlap_error() const;

  TierRoute& tiers_;
  Step next_ = nullptr;
  Plan plan_;
  std::vector<KeyState> states_;
  ClientOrder::LagMark fill_mark_ = std::make_shared<const bool>();
  std::vector<FillGate> lagging_fills_;
  base::SteadyTime lags_since_{};
  std::size_t next_key_ = 0;  // Of visit_keys().
  std::optional<TagWait> tag_wait_;
  std::uint32_t tries_ = 0;
  bool skips_standbys_ = false;            // The write has gone to TierRoute::kUsualOwner.
  bool has_conflict_ = false;              // A write has prevented a fill of this attempt.
  std::optional<std::size_t> failed_key_;  // A key that this attempt could not copy.
};

std::unique_ptr<StepRun> make_memcache_tier_run(TierRoute& route);
std::unique_ptr<StepRun> make_redis_tier_run(TierRoute& route);

}  // namespace kvferry::route
