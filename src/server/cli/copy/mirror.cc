#include "server/cli/copy/mirror.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <ranges>
#include <utility>
#include <vector>

#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/key_scan.h"
#include "server/cli/copy/libraries.h"
#include "server/cli/copy/same_data.h"

namespace kvferry::cli {
namespace {

/// A survey of a distant side takes many round trips, so the next one waits this many times as
/// long.
constexpr int kSurveyRestFactor = 10;
constexpr base::Millis kSurveyIntervalMin{1'000};
constexpr base::Millis kSurveyIntervalMax{10'000};
/// A pass handles this many changed keys after each page, which is about twice the page itself.
constexpr std::size_t kChangesPerStep = 2048;

bool has_own_replica(const Survey& survey) {
  return std::ranges::any_of(survey.servers | std::views::values, [](const ServerFacts& facts) {
    return facts.is_replica && !facts.is_backend;
  });
}

}  // namespace

Mirror::Mirror(SideOptions source, SideOptions target)
    : source_(std::move(source)),
      target_(std::move(target)),
      copier_(source_, target_,
              {.on_piece = [this] { feed_.poll(); },
               .before_deleting =
                   [this] {
                     if (has_restarted(of_source_.servers, survey_servers(source_))) {
                       survey_source();
                     }
                   }}) {}

std::string Mirror::connect() {
  feed_.close();
  copier_.drain();
  needs_pass_ = true;
  // A new connection to kvferry counts as its restart, so a source that works keeps its own.
  if (source_.generation() == 0 || !source_.is_sound()) {
    source_.connect();
  }
  target_.connect();
  survey();
  if (!is_sound()) {
    return {};
  }
  std::string refusal = find_shared_data(source_, of_source_, target_, of_target_);
  if (refusal.empty() && has_own_replica(of_target_)) {
    refusal = "the target is a replica; give the address of a primary";
  }
  return is_sound() ? refusal : "";
}

std::string Mirror::check_content(bool may_replace) {
  if (target_.bypasses_ring()) {
    return "the target is the store of a ring's node, which would not replicate the copied keys; "
           "give the node's client port, such as 8102";
  }
  if (is_ring_store(target_, of_target_)) {
    return "the target is the Redis server of a ring's node, which would erase the copied keys; "
           "give the node's client port, such as 8102. If no ring uses the server any more, empty "
           "it with FLUSHALL";
  }
  const std::string keys = contents_text(target_keys(), 0);
  if (of_source_.keys.empty() && !of_target_.keys.empty()) {
    return fmt::format(
        "the source is empty, and the target has {}; the source comes first on the command line. "
        "To empty the target, flush it",
        keys);
  }
  if (is_source_replica() && !of_target_.keys.empty() &&
      !knows_all_histories(target_, of_target_)) {
    return "cannot tell whether the source and the target are the same data, because the source is "
           "a replica and the target does not show all its servers; give the address of the "
           "replica's primary";
  }
  check_databases();
  if (may_replace || !is_sound()) {
    return {};
  }
  if (!of_target_.keys.empty()) {
    return fmt::format(
        "the target has {}; add --replace to make it equal to the source, which overwrites or "
        "deletes them",
        keys);
  }
  const std::vector<std::string> names = find_displaced_libraries(read_libraries(source_), target_);
  if (names.empty() || !is_sound()) {
    return {};
  }
  return fmt::format("the target has {}, and the source has another or none; add --replace",
                     library_text(names.front()));
}

PassProgress Mirror::run_pass(Changes changes, const OnPage& on_page) {
  // The survey comes second, so that it sees every database that a forgotten change has filled.
  feed_.poll();
  feed_.keys().take_gap();
  survey();
  needs_pass_ = false;
  source_at_pass_ = of_source_.servers;
  const KeyCounts in_source = of_source_.keys;
  const KeyCounts in_target = of_target_.keys;
  PassProgress progress{.expected_keys = total_of(in_source)};
  // A last pass compares even with an empty target, because it must count what was missing.
  const bool is_blind = in_target.empty() && changes == Changes::Copy;
  check_databases();
  copy_libraries(progress.differences);
  std::vector<std::string> keys;
  for (const std::uint16_t database : in_source | std::views::keys) {
    for (KeyScan scan(source_, database); scan.next(keys);) {
      if (is_blind) {
        copier_.copy(database, keys);
      } else {
        copier_.repair(database, keys, progress.differences);
      }
      progress.keys += keys.size();
      if (!end_page(changes, progress, on_page)) {
        return progress;
      }
    }
  }
  copier_.drain();
  for (const std::uint16_t database : in_target | std::views::keys) {
    for (KeyScan scan(target_, database); scan.next(keys); copier_.drain()) {
      copier_.prune(source_.url().database.value_or(database), keys, progress.differences);
      if (!end_page(changes, progress, on_page)) {
        return progress;
      }
    }
  }
  finish_changes(changes, progress.differences);
  survey();
  // Without tracking, only the counters show whether a payload differed because of a write.
  const bool relies_on_counters = !feed_.is_open() && !source_.is_kvferry();
  Differences& found = progress.differences;
  if (relies_on_counters && !found.unequal_dump.empty() && !is_source_unwritten()) {
    found.add(found.unequal_dump);
  }
  progress.is_complete = is_sound();
  return progress;
}

bool Mirror::end_page(Changes changes, PassProgress& progress, const OnPage& on_page) {
  take_changes(changes, progress.differences);
  watch();
  const bool goes_on = is_sound() && on_page(progress);
  needs_pass_ |= !goes_on;
  return goes_on;
}

void Mirror::check_databases() {
  for (const auto& [database, keys] : of_source_.keys) {
    const std::uint16_t number = target_.url().database.value_or(database);
    if (!target_.try_select(number)) {
      target_.fail(SideFailure::Permanent,
                   fmt::format("it has no database {}, which would get {}; to copy only one "
                               "database, name it in the source's URL",
                               number, contents_text(keys, 0)));
    }
  }
}

void Mirror::copy_libraries(Differences& found) {
  const Libraries wanted = read_libraries(source_);
  if (is_sound()) {
    libraries_ = wanted.size();
    for (const std::string& name : write_libraries(wanted, target_)) {
      found.add(library_text(name));
    }
  }
}

void Mirror::take_changes(Changes changes, Differences& found) {
  feed_.poll();
  needs_pass_ |= feed_.keys().take_gap();
  const std::vector<std::string> keys = feed_.keys().take(kChangesPerStep);
  // A survey can add a database while the keys are handled.
  for (const std::uint16_t database : std::vector(databases_.begin(), databases_.end())) {
    if (changes == Changes::Copy) {
      copier_.copy(database, keys);
    } else {
      copier_.repair(database, keys, found, KeyCopier::Origin::Feed);
    }
  }
}

void Mirror::copy_changes() {
  Differences uncounted;
  take_changes(Changes::Copy, uncounted);
  copier_.drain();
  watch();
}

void Mirror::finish_changes(Changes changes, Differences& found) {
  feed_.catch_up();
  // Later keys are left waiting, because writers that have not stopped would never let this end.
  std::size_t steps = (feed_.keys().size() / kChangesPerStep) + 1;
  for (; steps > 0 && is_sound(); --steps) {
    take_changes(changes, found);
  }
  copier_.drain();
}

void Mirror::watch() {
  if (std::chrono::steady_clock::now() >= next_survey_) {
    feed_.catch_up();
    survey();
  }
}

void Mirror::survey() {
  copier_.drain();
  const auto began = std::chrono::steady_clock::now();
  survey_source();
  survey_target();
  const auto now = std::chrono::steady_clock::now();
  next_survey_ = now + std::clamp(kSurveyRestFactor * std::chrono::ceil<base::Millis>(now - began),
                                  kSurveyIntervalMin, kSurveyIntervalMax);
}

void Mirror::survey_source() {
  needs_pass_ |= source_.have_slots_moved();
  Survey now = survey_side(source_);
  if (!source_.is_sound()) {
    return;
  }
  // The target may now have the only copy of those keys, which the next pass would delete.
  has_source_lost_keys_ = has_lost_keys_in_restart(of_source_, now);
  if (has_source_lost_keys_) {
    source_.fail(SideFailure::Permanent,
                 fmt::format("{} has restarted, and has only {} of its {}. The target keeps the "
                             "others, so do not copy again before the source has them back",
                             has_own_replica(now) ? "it or its primary" : "it", total_of(now.keys),
                             contents_text(total_of(of_source_.keys), 0)));
    return;
  }
  needs_pass_ |= has_restarted(of_source_.servers, now.servers);
  for (const std::uint16_t database : now.keys | std::views::keys) {
    needs_pass_ |= databases_.insert(database).second;
  }
  of_source_ = std::move(now);
}

void Mirror::survey_target() {
  needs_pass_ |= target_.have_slots_moved();
  Survey now = survey_side(target_);
  if (!target_.is_sound()) {
    return;
  }
  // A server that evicts accepts every write, so only its counter shows that the keys do not fit.
  if (const std::uint64_t evicted = evictions_between(of_target_.servers, now.servers);
      evicted != 0) {
    target_.fail(SideFailure::Permanent,
                 fmt::format("it has evicted {}; give it more memory", contents_text(evicted, 0)));
  }
  needs_pass_ |= has_restarted(of_target_.servers, now.servers);
  of_target_ = std::move(now);
}

bool Mirror::is_source_unwritten() const {
  return is_unwritten(source_, source_at_pass_, of_source_.servers);
}

bool Mirror::have_equal_counts() const {
  return std::ranges::equal(of_source_.keys | std::views::values,
                            of_target_.keys | std::views::values);
}

bool Mirror::is_source_replica() const {
  return has_own_replica(of_source_);
}

}  // namespace kvferry::cli
