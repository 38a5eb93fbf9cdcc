#include "server/cli/copy/mirror.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <ranges>
#include <thread>
#include <utility>
#include <vector>

#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/key_scan.h"
#include "server/cli/copy/key_sizes.h"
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
/// A changed key above this size waits for the end of a pass.
constexpr std::uint64_t kPostponedBytesMin = std::uint64_t{16} << 10;
/// A pool or a ring may name a key this long after its reads have returned the new value.
constexpr base::Millis kNamingDelayMax{1'000};
constexpr base::Millis kQuietPollInterval{20};

}  // namespace

Mirror::Mirror(SideOptions source, SideOptions target, bool may_replace)
    : source_(std::move(source)),
      target_(std::move(target)),
      copier_(source_, target_,
              {.on_piece = [this] { feed_.poll(); },
               .before_deleting = [this] { check_before_deleting(); },
               .is_foreign = [this](const std::string& key) { return is_foreign(key); }}),
      may_replace_(may_replace) {}

std::string Mirror::connect() {
  feed_.close();
  copier_.drain();
  note_gap(source_.generation() != 0);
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

std::vector<std::string> Mirror::warnings() const {
  std::vector<std::string> texts{left_out_text(source_, of_source_), evictions_.warning()};
  if (has_own_replica(of_source_)) {
    texts.emplace_back(
        "warning: the source is a replica, so it may lack its primary's last writes");
  }
  std::erase(texts, "");
  return texts;
}

std::string Mirror::follow() {
  std::string refusal = feed_.open();
  note_gap(!refusal.empty());
  return refusal;
}

PassProgress Mirror::run_pass(Changes changes, const OnPage& on_page) {
  // The survey comes second, so that it sees every database that a forgotten change has filled.
  feed_.poll();
  note_gap(feed_.keys().take_gap());
  survey();
  needs_pass_ = false;
  source_at_pass_ = of_source_.servers;
  const KeyCounts in_source = of_source_.keys;
  const KeyCounts in_target = of_target_.keys;
  PassProgress progress{.expected_keys = total_of(in_source)};
  // A last pass compares even with an empty target, because it must count what was missing.
  const bool is_blind = in_target.empty() && changes == Changes::Copy;
  require_databases(of_source_, target_);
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
  take_changes(changes, progress.differences, true);
  watch();
  const bool goes_on = is_sound() && on_page(progress) && progress.differences.foreign_key.empty();
  needs_pass_ |= !goes_on;
  return goes_on;
}

void Mirror::note_gap(bool has_gap) {
  has_gap_ |= has_gap;
  needs_pass_ |= has_gap;
}

/// Without --replace the target was empty at first. Until there is a gap, the source has therefore
/// named each key that differs because of its own writes.
bool Mirror::is_foreign(const std::string& key) {
  const auto is_explained = [&] {
    note_gap(feed_.keys().take_gap() || postponed_.take_gap());
    return may_replace_ || has_gap_ || feed_.keys().contains(key) || postponed_.contains(key);
  };
  if (!is_explained()) {
    feed_.catch_up();
  }
  if (!is_explained() && feed_.is_open() && !has_found_foreign_key_) {
    std::this_thread::sleep_for(kNamingDelayMax);
    feed_.catch_up();
    feed_.check_swaps();
    survey();
  }
  const bool is_found = !is_explained();
  has_found_foreign_key_ |= is_found;
  return is_found;
}

void Mirror::check_before_deleting() {
  const SurveyedServers now = survey_servers(source_);
  evictions_.check(source_, now);
  if (has_restarted(of_source_.servers, now)) {
    survey_source();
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

void Mirror::take_changes(Changes changes, Differences& found, bool postpones) {
  feed_.poll();
  note_gap(feed_.keys().take_gap() || postponed_.take_gap());
  std::vector<std::string> keys = feed_.keys().take(kChangesPerStep);
  // A survey can add a database while the keys are handled.
  for (const std::uint16_t database : std::vector(databases_.begin(), databases_.end())) {
    if (postpones && !keys.empty()) {
      postpone_large(database, keys);
    }
    if (changes == Changes::Copy) {
      copier_.copy(database, keys);
    } else {
      copier_.repair(database, keys, found, KeyCopier::Origin::Feed);
    }
  }
}

void Mirror::postpone_large(std::uint16_t database, std::vector<std::string>& keys) {
  source_.select(database);
  const std::vector<KeySize> sizes =
      measure_keys(source_, std::vector<std::string_view>(keys.begin(), keys.end()));
  std::vector<std::string> small;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (sizes[i].bytes.value_or(kPostponedBytesMin) < kPostponedBytesMin) {
      small.push_back(std::move(keys[i]));
    } else {
      postponed_.add(keys[i], std::chrono::steady_clock::now());
    }
  }
  keys = std::move(small);
}

void Mirror::copy_changes() {
  Differences uncounted;
  take_changes(Changes::Copy, uncounted);
  copier_.drain();
  watch();
}

void Mirror::finish_changes(Changes changes, Differences& found) {
  feed_.catch_up();
  for (const std::string& key : postponed_.take(postponed_.size())) {
    feed_.keys().add(key, std::chrono::steady_clock::now());
  }
  // Later keys are left waiting, because writers that have not stopped would never let this end.
  std::size_t steps = (feed_.keys().size() / kChangesPerStep) + 1;
  for (; steps > 0 && is_sound(); --steps) {
    take_changes(changes, found);
  }
  copier_.drain();
}

void Mirror::await_quiet(base::Millis time) {
  copier_.drain();
  while (is_sound() && std::chrono::steady_clock::now() < copier_.last_write() + time) {
    std::this_thread::sleep_for(kQuietPollInterval);
    feed_.poll();
  }
  survey();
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
  note_gap(source_.have_slots_moved());
  Survey now = survey_side(source_);
  evictions_.check(source_, now.servers);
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
  note_gap(has_restarted(of_source_.servers, now.servers));
  for (const std::uint16_t database : now.keys | std::views::keys) {
    needs_pass_ |= databases_.insert(database).second;
  }
  of_source_ = std::move(now);
}

void Mirror::survey_target() {
  note_gap(target_.have_slots_moved());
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
  note_gap(has_restarted(of_target_.servers, now.servers));
  of_target_ = std::move(now);
}

bool Mirror::is_source_unwritten() const {
  return is_unwritten(source_, source_at_pass_, of_source_.servers);
}

bool Mirror::have_equal_counts() const {
  return std::ranges::equal(of_source_.keys | std::views::values,
                            of_target_.keys | std::views::values);
}

}  // namespace kvferry::cli
