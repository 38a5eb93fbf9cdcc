#include "front/redis/tracking/invalidation_queue.h"

#include <utility>

namespace kvferry::front {

void Invalidation::add_key(std::string_view key) {
  if (!is_everything_) {
    resp::ReplyWriter(resp::Version::Two, keys_).bulk(key);
    ++key_count_;
  }
}

void Invalidation::add_everything() {
  std::string().swap(keys_);
  key_count_ = 0;
  is_everything_ = true;
}

std::string Invalidation::encode(resp::Version version) const {
  std::string text;
  resp::ReplyWriter writer(version, text);
  if (version == resp::Version::Three) {
    writer.push(2);
    writer.bulk("invalidate");
  } else {
    writer.array(3);
    writer.bulk("message");
    writer.bulk("__redis__:invalidate");
  }
  if (is_everything_) {
    writer.null();
  } else {
    writer.array(key_count_);
    text.append(keys_);
  }
  return text;
}

void InvalidationQueue::add_key(std::string_view key, base::SteadyTime now) {
  Invalidation& last = invalidation_at(now);
  last.add_key(key);
  if (last.bytes() > kInvalidationQueueBytesMax) {
    last.add_everything();
  }
}

void InvalidationQueue::add_everything(base::SteadyTime now) {
  invalidation_at(now).add_everything();
}

Invalidation& InvalidationQueue::invalidation_at(base::SteadyTime now) {
  if (!waiting_.empty() && waiting_.back().since == now) {
    return waiting_.back().invalidation;
  }
  if (!waiting_.empty()) {
    bytes_ += sizeof(Waiting) + waiting_.back().invalidation.bytes();
  }
  if (bytes_ <= kInvalidationQueueBytesMax) {
    return waiting_.emplace_back(Waiting{.since = now}).invalidation;
  }
  // The first entry keeps its time, so that a client that is always busy is not left waiting.
  waiting_.resize(1);
  waiting_.front().invalidation.add_everything();
  bytes_ = sizeof(Waiting);
  Invalidation& last = waiting_.emplace_back(Waiting{.since = now}).invalidation;
  last.add_everything();
  return last;
}

std::vector<Invalidation> InvalidationQueue::take_due(
    std::optional<base::SteadyTime> oldest_request) {
  std::vector<Invalidation> due;
  auto next = waiting_.begin();
  for (; next != waiting_.end() && (!oldest_request || next->since < *oldest_request); ++next) {
    if (next + 1 != waiting_.end()) {
      bytes_ -= sizeof(Waiting) + next->invalidation.bytes();
    }
    due.push_back(std::move(next->invalidation));
  }
  waiting_.erase(waiting_.begin(), next);
  return due;
}

}  // namespace kvferry::front
