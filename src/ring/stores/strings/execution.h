// StringExecution: runs a leader's batch of requests on a store that holds only strings, and
// derives their effects (the writes that followers apply). One object serves one call of
// Store::execute().
//
// Lifetime: The steps of the LogWork must outlive this object.
// Threads:  Only one thread at a time may use an object.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/stores/strings/command_plan.h"
#include "ring/stores/strings/logged_scripts.h"
#include "ring/stores/strings/refusals.h"
#include "store/script/ring_form.h"

namespace kvferry::convergence {

class StringExecution {
 public:
  using Cursor = StepCursor<LogRequest>;

  /// A cache deletes a key whose new value it refuses, and a store of record keeps the old value.
  enum class StoreKind : std::uint8_t { OfRecord, Cache };

  /// `now_ms` is the current Unix time on the store's clock.
  StringExecution(const LogWork& work, bool is_redis, std::int64_t now_ms, Refusals refusals = {},
                  ScriptSetting scripts = {}, StoreKind kind = StoreKind::OfRecord);

  /// Runs all requests on a store that answers synchronously. `admit(cursor)` is called before each
  /// request, and returns false to abandon the rest of the batch.
  template <typename Admit>
  void run_all(Items& items, Admit admit) {
    Cursor ahead(work_.steps);
    for (Cursor at(work_.steps); at.next();) {
      if (at.number() % kLookaheadKeys == 0) {
        ahead.prefetch(items, !work_.hard_state.empty() || !planner_.is_redis());
      }
      const CommandPlan planned = plan(at, items);
      if (!admit(at)) {
        return;
      }
      run(at, planned, items);
    }
  }

  /// Analyzes the request at the cursor. This reads only versions from `items`, and runs no
  /// command.
  CommandPlan plan(const Cursor& at, Items& items);
  /// Makes all the calls of Items::run() and Items::probe() that run() may make for the request
  /// that was planned last, and ignores their results. `items` can thus collect the commands for a
  /// pipeline.
  void rehearse(const LogRequest& request, const CommandPlan& plan, Items& items) const;
  /// Runs the request at the cursor `at`, and records its reply and its changes. That must be the
  /// request that was last passed to plan(), unless `items` is only replaying the replies to
  /// commands that rehearse() has collected.
  void run(const Cursor& at, const CommandPlan& plan, Items& items);

  LogExecuted take_result() noexcept { return std::move(result_); }

 private:
  CommandPlan plan_command(const LogRequest& request, Items& items);
  CommandPlan plan_refusal(const LogRequest& request, std::string_view error, Items& items);
  void record_dropped_keys(const Cursor& at, Items& items);
  bool needs_value(const CommandPlan& plan) const;
  void record_script(const Cursor& at, std::string_view report, Items& items);
  /// describe_change() and describe_edit() fill in `effect_`, the write that followers will apply.
  /// The key in `effect_` must already have its expiry time from before the command.
  /// describe_change() returns false if nothing has changed.
  bool describe_change(const CommandPlan& plan, const Probed& after, std::string_view reply);
  void describe_edit(const CommandPlan& plan, const Probed& after, std::string_view reply);
  void record_change(const Cursor& at, const TableEntry& entry, bool is_joined, Items& items);

  const LogWork work_;
  const Expiry restates_before_;
  const Refusals refusals_;
  const StoreKind kind_;
  LoggedScripts scripts_;
  CommandPlanner planner_;
  LogExecuted result_{.outcome = StoreOutcome::Done};
  Effect effect_;
  std::vector<script::ChangedKey> changes_;
  std::string text_;
  std::string deletion_;  // The command that runs in place of a refused one.
};

}  // namespace kvferry::convergence
