#include "core/acl/denial_log.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace kvferry::acl {
namespace {

bool is_same(const DeniedUse& left, const DeniedUse& right) {
  return std::tie(left.reason, left.context, left.object, left.user) ==
         std::tie(right.reason, right.context, right.object, right.user);
}

}  // namespace

void DenialLog::add(DeniedUse use, base::SteadyTime now) {
  const std::lock_guard lock(mutex_);
  const auto known = std::ranges::find_if(entries_, [&](const Entry& entry) {
    return is_same(entry.use, use) && now - entry.last <= kLogGroupingTime;
  });
  std::uint64_t count = 1;
  if (known != entries_.end()) {
    count += known->count;
    entries_.erase(known);
  } else if (entries_.size() == kLogEntriesMax) {
    entries_.erase(entries_.begin());
  }
  entries_.push_back({.use = std::move(use), .count = count, .last = now});
}

std::vector<DenialLog::Entry> DenialLog::list(std::size_t entries_max) const {
  const std::lock_guard lock(mutex_);
  const std::size_t count = std::min(entries_max, entries_.size());
  return {entries_.rbegin(), entries_.rbegin() + static_cast<std::ptrdiff_t>(count)};
}

void DenialLog::clear() {
  const std::lock_guard lock(mutex_);
  entries_.clear();
}

}  // namespace kvferry::acl
