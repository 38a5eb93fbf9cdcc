#include "proxy/front/redis/tracking/invalidation_queue.h"

#include <algorithm>
#include <span>
#include <utility>

#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::front {

namespace {

void begin_invalidation_message(resp::Version version, resp::ReplyWriter& writer) {
  if (version == resp::Version::Three) {
    writer.push(2);
    writer.bulk("invalidate");
  } else {
    writer.array(3);
    writer.bulk("message");
    writer.bulk("__redis__:invalidate");
  }
}

}  // namespace

void Invalidation::add_key(std::string_view key) {
  if (!is_everything_) {
    resp::ReplyWriter(resp::Version::Two, keys_).bulk(key);
  }
}

void Invalidation::add_everything() {
  std::string().swap(keys_);
  is_everything_ = true;
}

void Invalidation::add(const Invalidation& other) {
  if (other.is_everything_) {
    add_everything();
  } else if (!is_everything_) {
    keys_.append(other.keys_);
  }
}

void Invalidation::divide(const TrackingMode& mode) {
  const std::string undivided = std::exchange(keys_, {});
  std::vector<std::string_view> keys;
  resp::ReplyCursor cursor(undivided);
  for (std::string_view key; cursor.text(key);) {
    keys.push_back(key);
  }
  if (mode.is_broadcast) {
    // Remove duplicates. A client's own write is queued twice if the server reports it no later
    // than it replies.
    std::ranges::sort(keys);
    keys.erase(std::ranges::unique(keys).begin(), keys.end());
  }
  resp::ReplyWriter writer(resp::Version::Two, keys_);
  for (std::span<const std::string_view> rest = keys; !rest.empty();) {
    const std::string* const prefix = mode.prefix_of(rest.front());
    std::size_t count = 1;
    while (prefix != nullptr && count < rest.size() && rest[count].starts_with(*prefix)) {
      ++count;
    }
    writer.array(count);
    for (const std::string_view key : rest.first(count)) {
      writer.bulk(key);
    }
    rest = rest.subspan(count);
  }
}

std::string Invalidation::encode(resp::Version version) const {
  std::string text;
  resp::ReplyWriter writer(version, text);
  if (is_everything_) {
    begin_invalidation_message(version, writer);
    writer.null();
  }
  resp::ReplyCursor cursor(keys_);
  for (std::string_view array; cursor.value(array);) {
    begin_invalidation_message(version, writer);
    text.append(array);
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

Invalidation InvalidationQueue::take_due(std::optional<base::SteadyTime> oldest_request) {
  Invalidation due;
  auto next = waiting_.begin();
  for (; next != waiting_.end() && (!oldest_request || next->since < *oldest_request); ++next) {
    if (next + 1 != waiting_.end()) {
      bytes_ -= sizeof(Waiting) + next->invalidation.bytes();
    }
    due.add(next->invalidation);
  }
  waiting_.erase(waiting_.begin(), next);
  return due;
}

}  // namespace kvferry::front
