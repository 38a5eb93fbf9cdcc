// StringApplication: runs the effects of one Store::apply() on a store of strings.
//
// Lifetime: the steps of the work must outlive it.
// Threads:  one at a time.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "ring/stores/strings/command_plan.h"
#include "ring/stores/strings/step_cursor.h"

namespace kvferry::convergence {

class StringApplication {
 public:
  /// `now_ms` is the store's Unix time.
  StringApplication(const LogWork& work, bool is_redis, std::int64_t now_ms) noexcept
      : steps_(work.steps), planner_(is_redis, now_ms) {}

  /// Makes exactly the calls of Items::run() and Items::probe() that run() will make, and ignores
  /// their results. Returns whether every effect is an overwrite.
  bool rehearse(Items& items);
  LogApplied run(Items& items);
  /// Deletes the values that missed effects have left under their new versions.
  void discard_missed(Items& items);
  const std::set<std::string_view>& missed_keys() const noexcept { return missed_keys_; }

 private:
  /// Returns whether the effect had the same result as on the leader. `expiry` receives the expiry
  /// time of its key, as far as the effect names one.
  bool run_commands(const Effect& effect, Items& items, Expiry& expiry);
  /// Runs the command in `text_` on `key`, and empties that.
  void run_text(std::string_view key, Items& items);

  const std::span<const LogStep> steps_;
  CommandPlanner planner_;
  std::set<std::string_view> missed_keys_;
  std::string text_;
};

}  // namespace kvferry::convergence
