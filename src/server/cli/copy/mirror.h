// Mirror: the steps that bring a target closer to its source, and the checks that protect both.
//
// A pass scans the source and writes each key that differs. It then scans the target, and deletes
// the keys that the source lacks. Between its pages it copies the small keys that the ChangeFeed
// names. The large ones wait for its end, because a busy one would be read again for each page.
//
// Errors:  A failed side ends each step early. After a temporary failure, call connect() to go on.
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "server/cli/copy/change_feed.h"
#include "server/cli/copy/eviction_guard.h"
#include "server/cli/copy/first_checks.h"
#include "server/cli/copy/key_copier.h"
#include "server/cli/copy/side.h"
#include "server/cli/copy/survey.h"

namespace kvferry::cli {

struct PassProgress {
  std::uint64_t keys = 0;           // Those of the source that the pass has visited.
  std::uint64_t expected_keys = 0;  // Those that the source had when the pass began.
  Differences differences{};
  bool is_complete = false;
};

class Mirror {
 public:
  /// Runs after each page of a pass, which ends early if it returns false.
  using OnPage = std::function<bool(const PassProgress&)>;

  /// What a step does with a key that the feed has named.
  enum class Changes : std::uint8_t { Copy, Compare };

  Mirror(SideOptions source, SideOptions target, bool may_replace);

  /// Connects to both sides, and returns why the target must not be written, or an empty text.
  std::string connect();
  FirstChecks check() {
    return run_first_checks(source_, of_source_, target_, of_target_, may_replace_);
  }
  /// Returns what the operator should know about the source.
  std::vector<std::string> warnings() const;
  /// Starts tracking. If the source refuses, this returns the reason.
  std::string follow();

  PassProgress run_pass(Changes changes, const OnPage& on_page);
  /// Copies one batch of the keys that the feed has named.
  void copy_changes();
  /// Handles the keys that the source has named until now.
  void finish_changes(Changes changes, Differences& found);
  /// Waits until the target has not been written for `time`. If the sides are then equal, no writer
  /// has changed the source for that long.
  void await_quiet(base::Millis time);

  /// Whether something has happened since the last pass began that this pass or the feed may have
  /// missed.
  bool needs_pass() const noexcept { return needs_pass_; }
  /// Whether the source's own counters prove that it has not changed since the last pass began.
  bool is_source_unwritten() const;
  bool have_equal_counts() const;
  /// Whether the source has failed because it has lost keys that the target may have.
  bool has_source_lost_keys() const noexcept {
    return has_source_lost_keys_ || evictions_.has_seen_evictions();
  }

  bool is_sound() const noexcept { return source_.is_sound() && target_.is_sound(); }
  const Side& source() const noexcept { return source_; }
  const Side& target() const noexcept { return target_; }
  ChangeFeed& feed() noexcept { return feed_; }
  std::uint64_t source_keys() const { return total_of(of_source_.keys); }
  std::uint64_t blocked_on_source() const { return count_blocked_clients(of_source_); }
  std::uint64_t target_keys() const { return total_of(of_target_.keys); }
  std::uint64_t libraries() const noexcept { return libraries_; }
  std::uint64_t deleted_keys() const noexcept { return copier_.deleted_keys(); }
  bool has_copied_dumps() const noexcept { return copier_.has_copied_dumps(); }

 private:
  void take_changes(Changes changes, Differences& found, bool postpones = false);
  /// Moves those of `keys` that are large in `database` to `postponed_`.
  void postpone_large(std::uint16_t database, std::vector<std::string>& keys);
  void note_gap(bool has_gap);
  bool is_foreign(const std::string& key);
  void check_before_deleting();
  /// Surveys both sides, unless that has just been done.
  void watch();
  void survey();
  void survey_source();
  void survey_target();
  void copy_libraries(Differences& found);
  bool end_page(Changes changes, PassProgress& progress, const OnPage& on_page);

  Side source_;
  Side target_;
  ChangeFeed feed_{source_};
  ChangedKeys postponed_;
  KeyCopier copier_;
  EvictionGuard evictions_;
  Survey of_source_;  // These two are the last surveys that have succeeded.
  Survey of_target_;
  SurveyedServers source_at_pass_;
  base::SteadyTime next_survey_{};
  /// The source's databases that have had keys. A named key is looked up in each of them.
  std::set<std::uint16_t> databases_;
  std::uint64_t libraries_ = 0;
  bool may_replace_;
  bool needs_pass_ = true;
  /// Since the first write, something other than a client of the target may have made the sides
  /// differ in a key that the source has not named.
  bool has_gap_ = false;
  bool has_found_foreign_key_ = false;
  bool has_source_lost_keys_ = false;
};

}  // namespace kvferry::cli
