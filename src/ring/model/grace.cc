#include "ring/model/grace.h"

#include <algorithm>

#include "core/base/arrivals.h"

namespace kvferry::convergence {
namespace {

/// A node handles at least this much of a message in a millisecond, including its several copies in
/// memory.
constexpr std::size_t kHandledBytesPerMilli = std::size_t{8} << 10;

}  // namespace

Grace::Work Grace::begin_work(base::SteadyTime deadline) {
  std::erase_if(works_, [](const Work::weak_type& one) { return one.expired(); });
  Work work = std::make_shared<const base::SteadyTime>(deadline);
  works_.push_back(work);
  return work;
}

std::optional<base::Millis> Grace::review(std::size_t arriving_bytes, base::SteadyTime now) {
  std::erase_if(works_, [now](const Work::weak_type& one) {
    const Work work = one.lock();
    return work == nullptr || *work <= now;
  });
  const Notice own = notice_of(self_);
  const bool is_large = arriving_bytes >= base::kLargeMessageBytes;
  const base::Millis pause = std::max(
      base::Millis(is_large ? static_cast<std::int64_t>(arriving_bytes / kHandledBytesPerMilli)
                            : 0),
      std::chrono::floor<base::Millis>(own.time + own.pause - now));
  if (arriving_bytes == 0 && pause.count() == 0 && works_.empty()) {
    return std::nullopt;
  }
  on_busy(self_, pause, now);
  return std::min(pause, kPauseMax);
}

void Grace::on_busy(NodeId node, base::Millis pause, base::SteadyTime now) {
  notices_[node] = {.time = now, .pause = std::min(pause, kPauseMax)};
}

void Grace::note_save(base::SteadyTime began, base::SteadyTime now, bool has_ended) {
  const base::Millis taken = std::min(std::chrono::floor<base::Millis>(now - began), kSaveTimeMax);
  if (has_ended || taken > save_time(now)) {
    save_time_ = taken;
    saved_at_ = now;
  }
}

base::Millis Grace::save_time(base::SteadyTime now) const {
  const base::Millis age = std::chrono::floor<base::Millis>(now - saved_at_);
  return save_time_ * (kSaveMemory - std::clamp(age, {}, kSaveMemory)).count() /
         kSaveMemory.count();
}

Grace::Notice Grace::notice_of(NodeId node) const {
  const auto found = notices_.find(node);
  return found == notices_.end() ? Notice{} : found->second;
}

base::Millis Grace::pause_of(NodeId node, base::SteadyTime now) const {
  const auto valid_pause = [now](const Notice& notice) {
    return now <= notice.time + notice.pause ? notice.pause : base::Millis(0);
  };
  return std::max(valid_pause(notice_of(node)), valid_pause(notice_of(self_)));
}

base::Millis Grace::longest_pause(base::SteadyTime now) const {
  base::Millis longest{};
  for (const auto& [node, notice] : notices_) {
    longest = std::max(longest, pause_of(node, now));
  }
  return longest;
}

base::SteadyTime Grace::busy_until(NodeId node) const {
  const Notice theirs = notice_of(node);
  const Notice own = notice_of(self_);
  return std::max(theirs.time + theirs.pause, own.time + own.pause);
}

}  // namespace kvferry::convergence
