#include "ring/model/timeouts.h"

#include <algorithm>

#include "core/base/arrivals.h"

namespace kvferry::convergence {
namespace {

/// A lower bound on how many bytes of a large message a node processes per millisecond, including
/// the several times that it copies the message in memory.
constexpr std::size_t kHandledBytesPerMilli = std::size_t{8} << 10;

}  // namespace

BusyGuard Timeouts::mark_busy(base::SteadyTime deadline) {
  std::erase_if(busy_guards_, [](const BusyGuard::weak_type& one) { return one.expired(); });
  BusyGuard work = std::make_shared<const base::SteadyTime>(deadline);
  busy_guards_.push_back(work);
  return work;
}

std::optional<base::Millis> Timeouts::review(std::size_t arriving_bytes, base::SteadyTime now) {
  std::erase_if(busy_guards_, [now](const BusyGuard::weak_type& one) {
    const BusyGuard work = one.lock();
    return work == nullptr || *work <= now;
  });
  const Notice own = notice_of(self_);
  const bool is_large = arriving_bytes >= base::kLargeMessageBytes;
  const base::Millis pause = std::max(
      base::Millis(is_large ? static_cast<std::int64_t>(arriving_bytes / kHandledBytesPerMilli)
                            : 0),
      std::chrono::floor<base::Millis>(own.time + own.pause - now));
  if (arriving_bytes == 0 && pause.count() == 0 && busy_guards_.empty()) {
    return std::nullopt;
  }
  on_busy(self_, pause, now);
  return std::min(pause, kPauseMax);
}

void Timeouts::on_busy(NodeId node, base::Millis pause, base::SteadyTime now) {
  notices_[node] = {.time = now, .pause = std::min(pause, kPauseMax)};
}

void Timeouts::note_save(base::SteadyTime began, base::SteadyTime now, bool has_ended) {
  const base::Millis taken = std::min(std::chrono::floor<base::Millis>(now - began), kSaveTimeMax);
  if (has_ended || taken > save_time(now)) {
    own_save_ = {taken, now};
  }
  if (has_ended) {
    ended_save_ = own_save_;
  }
}

void Timeouts::on_reported_save_time(NodeId peer, base::Millis time, base::SteadyTime now) {
  if (peer == slowest_peer_ || time > peer_save_.at(now)) {
    peer_save_ = {std::min(time, kSaveTimeMax), now};
    slowest_peer_ = peer;
  }
}

base::Millis Timeouts::SaveSample::at(base::SteadyTime now) const {
  const base::Millis age = std::chrono::floor<base::Millis>(now - taken_at);
  return time * (kSaveMemory - std::clamp(age, {}, kSaveMemory)).count() / kSaveMemory.count();
}

Timeouts::Notice Timeouts::notice_of(NodeId node) const {
  const auto found = notices_.find(node);
  return found == notices_.end() ? Notice{} : found->second;
}

base::Millis Timeouts::pause_of(NodeId node, base::SteadyTime now) const {
  const auto valid_pause = [now](const Notice& notice) {
    return now <= notice.time + notice.pause ? notice.pause : base::Millis(0);
  };
  return std::max(valid_pause(notice_of(node)), valid_pause(notice_of(self_)));
}

base::Millis Timeouts::longest_pause(base::SteadyTime now) const {
  base::Millis longest{};
  for (const auto& [node, notice] : notices_) {
    longest = std::max(longest, pause_of(node, now));
  }
  return longest;
}

base::SteadyTime Timeouts::busy_until(NodeId node) const {
  const Notice theirs = notice_of(node);
  const Notice own = notice_of(self_);
  return std::max(theirs.time + theirs.pause, own.time + own.pause);
}

}  // namespace kvferry::convergence
