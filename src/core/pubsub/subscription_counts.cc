#include "core/pubsub/subscription_counts.h"

#include "core/base/check.h"

namespace kvferry::pubsub {

SubscriptionCounts::Row& SubscriptionCounts::row(Kind kind, std::string_view name) {
  Rows& rows = of(kind);
  const auto found = rows.find(name);
  return found != rows.end() ? found->second : rows.emplace(name, Row{}).first->second;
}

SubscriptionCounts::Row SubscriptionCounts::find(Kind kind, std::string_view name) const {
  const auto found = of(kind).find(name);
  return found == of(kind).end() ? Row{} : found->second;
}

/// Removes `name` once it has no sessions and no taps.
void SubscriptionCounts::sweep(Kind kind, std::string_view name) {
  const auto found = of(kind).find(name);
  if (found->second.sessions == 0 && found->second.taps == 0) {
    of(kind).erase(found);
  }
}

void SubscriptionCounts::join(Kind kind, std::string_view name, std::size_t worker) {
  Row& joined = row(kind, name);
  if (joined.sessions++ == 0) {
    ++heard_[static_cast<std::size_t>(kind)];
  }
  joined.workers |= bit_of(worker);
}

void SubscriptionCounts::leave(Kind kind, std::string_view name, bool is_last, std::size_t worker) {
  Row& left = row(kind, name);
  KVF_CHECK(left.sessions != 0);
  if (is_last && worker + 1 < kWorkerBits) {
    left.workers &= ~bit_of(worker);
  }
  if (--left.sessions == 0) {
    left.workers = 0;
    --heard_[static_cast<std::size_t>(kind)];
    sweep(kind, name);
  }
}

void SubscriptionCounts::tap(Kind kind, std::string_view name) {
  ++row(kind, name).taps;
}

void SubscriptionCounts::untap(Kind kind, std::string_view name) {
  Row& untapped = row(kind, name);
  KVF_CHECK(untapped.taps != 0);
  --untapped.taps;
  sweep(kind, name);
}

}  // namespace kvferry::pubsub
