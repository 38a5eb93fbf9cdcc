#include "store/durable/space_account.h"

#include <algorithm>
#include <utility>

namespace kvferry::durable {
namespace {

/// One step of a compaction reads up to RocksDB's `max_compaction_bytes`, and a few files more.
constexpr std::uint64_t kCompactionStepBytes = std::uint64_t{1600} << 20;
constexpr std::uint64_t kCompactionExtraFiles = 8;

constexpr std::uint64_t kCapacityPerSlack = 16;
constexpr std::uint64_t kSlackBytesMax = std::uint64_t{256} << 20;
/// Writes that add no data may exceed the limit by this fraction of the slack.
constexpr std::uint64_t kSlackPerOverrun = 4;
/// Near the limit, a gain of this fraction of the slack justifies a compaction, and ends the full
/// state. It is less than the overrun, so space is freed before the overrun is used up.
constexpr std::uint64_t kSlackPerGain = 8;

// Far from the limit, a compaction must free all of these: a fraction of the live data, a fixed
// amount, and some seconds of writes. RocksDB's own compactions keep up with a busy store.
constexpr std::uint64_t kLivePerDead = 4;
constexpr std::uint64_t kDeadBytesMin = std::uint64_t{256} << 10;
constexpr std::uint64_t kDeadSecondsMin = 60;

std::uint64_t excess_of(std::uint64_t bytes, std::uint64_t bound) {
  return bytes - std::min(bytes, bound);
}

std::uint64_t limit_for(std::uint64_t usable_bytes, std::uint64_t step_bytes) {
  return std::max(usable_bytes / 2, excess_of(usable_bytes, step_bytes));
}

std::uint64_t share_of(std::uint64_t bytes, std::uint64_t part, std::uint64_t whole) {
  const double share = whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
  return static_cast<std::uint64_t>(static_cast<double>(bytes) * share);
}

}  // namespace

void SpaceAccount::measure(const DiskUsage& usage, std::uint64_t live_bytes) {
  const std::uint64_t capacity = usage.free_bytes + usage.directory_bytes;
  const std::uint64_t step_bytes =
      kCompactionStepBytes + kCompactionExtraFiles * usage.largest_file_bytes;
  free_bytes_ = usage.free_bytes;
  stored_bytes_ = usage.table_bytes + usage.log_bytes;
  compaction_bytes_ = std::min(stored_bytes_, step_bytes + usage.linked_bytes);
  slack_bytes_ = std::min(capacity / kCapacityPerSlack, kSlackBytesMax);
  const std::uint64_t usable = capacity - slack_bytes_;
  limit_bytes_ = limit_for(usable, step_bytes);
  linked_cost_bytes_ = limit_bytes_ - limit_for(excess_of(usable, usage.linked_bytes), step_bytes);
  if (std::cmp_greater_equal(room_bytes(), awaited_room_bytes_)) {
    awaited_room_bytes_ = 0;
  }

  // New data counts in full until the files prove to be smaller. Removed data is taken to have been
  // compressed as well as the rest.
  expected_bytes_ = live_bytes >= live_bytes_ ? expected_bytes_ + (live_bytes - live_bytes_)
                                              : share_of(expected_bytes_, live_bytes, live_bytes_);
  expected_bytes_ = std::min(expected_bytes_, stored_bytes_);
  churn_bytes_ += excess_of(live_bytes_, live_bytes);
  live_bytes_ = live_bytes;
}

void SpaceAccount::tick() noexcept {
  last_second_bytes_ = std::exchange(this_second_bytes_, 0);
}

std::int64_t SpaceAccount::room_bytes() const noexcept {
  return static_cast<std::int64_t>(limit_bytes_) -
         static_cast<std::int64_t>(stored_bytes_ + pending_bytes());
}

bool SpaceAccount::fits(const WriteDemand& demand) const noexcept {
  const std::uint64_t after = stored_bytes_ + pending_bytes() + demand.bytes;
  return demand.adds_data ? !is_full() && after <= limit_bytes_
                          : after <= limit_bytes_ + slack_bytes_ / kSlackPerOverrun;
}

void SpaceAccount::note_refusal(const WriteDemand& demand) noexcept {
  const std::uint64_t awaited =
      std::clamp(demand.bytes, slack_bytes_ / kSlackPerGain, slack_bytes_) + 1;
  if (!is_full() && std::cmp_less(room_bytes(), awaited)) {
    awaited_room_bytes_ = awaited;
  }
}

void SpaceAccount::note_written(const WriteDemand& demand) noexcept {
  group_bytes_ += demand.bytes;
  this_second_bytes_ += demand.bytes;
  churn_bytes_ += demand.bytes + demand.removed_record_bytes;
  expected_bytes_ = excess_of(expected_bytes_, demand.removed_record_bytes);
}

void SpaceAccount::begin_commit() noexcept {
  committing_bytes_ += std::exchange(group_bytes_, 0);
}

void SpaceAccount::end_commit() noexcept {
  stored_bytes_ += std::exchange(committing_bytes_, 0);
}

bool SpaceAccount::wants_compaction(bool is_urgent) const noexcept {
  const std::uint64_t gain_bytes = excess_of(stored_bytes_ - expected_bytes_, linked_cost_bytes_);
  const bool is_tight = is_urgent || std::cmp_less(room_bytes(), slack_bytes_);
  const std::uint64_t rate_bytes = std::max(this_second_bytes_, last_second_bytes_);
  return (is_tight && gain_bytes > slack_bytes_ / kSlackPerGain) ||
         gain_bytes > std::max({expected_bytes_ / kLivePerDead, kDeadBytesMin,
                                rate_bytes * kDeadSecondsMin});
}

bool SpaceAccount::can_compact() const noexcept {
  return free_bytes_ > share_of(compaction_bytes_, expected_bytes_, stored_bytes_);
}

void SpaceAccount::end_compaction() noexcept {
  expected_bytes_ = std::max(expected_bytes_, excess_of(stored_bytes_, churn_bytes_));
}

void SpaceAccount::doubt_estimate() noexcept {
  expected_bytes_ = std::min(expected_bytes_, live_bytes_);
}

}  // namespace kvferry::durable
