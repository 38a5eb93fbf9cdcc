// TierRoute reads its front child first, and fills it from its back child. The front owns the
// writes in a warm-up, and the back owns them with two cache levels.
//
// Source:  docs/routes.md.
// Threads: It is used on one worker.
#pragma once

#include "proxy/route/keys/child_overlap.h"
#include "proxy/route/route_spec.h"
#include "proxy/route/tiers/step_route.h"

namespace kvferry::route {

/// The client flags of a cached miss. mcrouter uses the same, so both can share a first level.
inline constexpr std::uint32_t kCachedMissFlag = 2048;

class TierRoute final : public StepRoute {
 public:
  static constexpr std::size_t kFront = 0;
  static constexpr std::size_t kBack = 1;
  /// The child that is not the owner, and the owner, each without_standbys().
  static constexpr std::size_t kUsualOther = 2;
  static constexpr std::size_t kUsualOwner = 3;

  /// `spec` is of the kind WarmUp or Levels. The route serves only the protocol that is given here.
  TierRoute(const RouteSetup& setup, const RouteSpec& spec, bool is_redis);

  BatchRule* batch_rule(memcache::Command command) override {
    return command == memcache::Command::Get ? &batch_rule_ : nullptr;
  }
  const FillOptions& options() const { return options_; }
  bool is_warm_up() const { return is_warm_up_; }
  std::uint32_t tier() const { return tier_; }
  /// Compares the locations of `key` in the two children. A route that never deletes finds none.
  Overlap overlap(const SoughtKey& key);
  /// Each request of this client moves its key to the front, as if it were a write.
  call::ClientId mover_client() const { return mover_client_; }
  /// Moves a Redis key. `call` must be of mover_client(), and gets 1 if the key exists.
  void move_key(call::Call& call, std::string_view key, std::uint32_t database);
  /// Whether the mover keeps both values of a key whose children differ, instead of the front's.
  bool keeps_two_values() const { return keeps_two_values_; }
  void set_keeps_two_values(bool keeps) { keeps_two_values_ = keeps; }
  /// Counts a cached miss, and returns whether it is to be looked up again.
  bool count_cached_miss() {
    return options_.miss_refresh != 0 && ++cached_misses_ % options_.miss_refresh == 0;
  }

 private:
  std::unique_ptr<StepRun> make_run() override;

  FillOptions options_;
  std::uint32_t tier_;
  bool is_redis_;
  bool is_warm_up_;
  bool keeps_two_values_ = false;
  std::uint64_t cached_misses_ = 0;
  ChildOverlap overlap_;
  call::ClientId mover_client_;
  BatchRule batch_rule_{.child = children()[kFront],
                        .asks_for_misses = true,
                        .own_flags = options_.miss_ttl ? kCachedMissFlag : 0};
};

}  // namespace kvferry::route
