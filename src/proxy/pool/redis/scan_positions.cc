#include "proxy/pool/redis/scan_positions.h"

#include <random>

namespace kvferry::pool {

namespace {

constexpr std::uint64_t kNumberMask = (std::uint64_t{1} << ScanPositions::kNumberBits) - 1;

std::uint64_t random_entry_number() {
  std::random_device random;
  return ((std::uint64_t{random()} << 32U) | random()) & kNumberMask;
}

}  // namespace

ScanPositions::ScanPositions() : first_(random_entry_number()) {}

void ScanPositions::drop_old(base::SteadyTime now) {
  while (!entries_.empty() &&
         (entries_.size() > kEntriesMax || now - entries_.front().made >= kLifetime)) {
    entries_.pop_front();
    first_ = (first_ + 1) & kNumberMask;
  }
}

std::uint64_t ScanPositions::keep(const ScanPosition& position, base::SteadyTime now) {
  const std::lock_guard lock(mutex_);
  entries_.push_back(Entry{.position = position, .made = now});
  drop_old(now);
  return (first_ + entries_.size() - 1) & kNumberMask;
}

std::optional<ScanPosition> ScanPositions::find(std::uint64_t number, base::SteadyTime now) {
  const std::lock_guard lock(mutex_);
  drop_old(now);
  const std::uint64_t at = (number - first_) & kNumberMask;
  if (at >= entries_.size()) {
    return std::nullopt;
  }
  return entries_[static_cast<std::size_t>(at)].position;
}

}  // namespace kvferry::pool
