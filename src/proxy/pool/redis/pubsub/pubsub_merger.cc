#include "proxy/pool/redis/pubsub/pubsub_merger.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/protocol/resp/reply_cursor.h"
#include "core/pubsub/pubsub_replies.h"
#include "proxy/fanout/redis_merge.h"

namespace kvferry::pool {

namespace {

using call::ChannelKind;
using pubsub::kPatternIndex;
using pubsub::SubscriptionCounts;
using redis::Merge;
using resp::ReplyWriter;
using Row = SubscriptionCounts::Row;

/// Rewrites a reply to PUBSUB CHANNELS, so that it lists the channels of our own sessions and those
/// of the servers' other clients.
bool revise_names(const SubscriptionCounts& counts, ChannelKind kind, const std::string* pattern,
                  const std::vector<std::string>& left, std::string& reply) {
  std::vector<std::string_view> elements;
  if (!fanout::read_elements(reply, elements)) {
    return false;
  }
  std::vector<std::string_view> names = pubsub::subscribed_names(counts, kind, pattern);
  for (const std::string_view element : elements) {
    const std::string_view name = resp::bulk_of(element).value_or("");
    // Skip a name that has sessions here, because it is already listed. Also skip one that our own
    // connection is about to leave, or has left since the server was asked.
    const Row row = counts.find(kind, name);
    if (row.sessions == 0 && row.taps == 0 && !std::ranges::binary_search(left, name)) {
      names.push_back(name);
    }
  }
  std::string revised;
  ReplyWriter writer(resp::Version::Two, revised);
  pubsub::write_names(names, writer);
  reply = std::move(revised);
  return true;
}

/// Merges the replies to PUBSUB NUMSUB, which are pairs of a name and a count.
bool merge_channel_counts(const SubscriptionCounts& counts, ChannelKind kind,
                          std::span<const std::string> replies, std::string& merged) {
  std::vector<std::string_view> elements;
  std::vector<std::int64_t> largest;
  for (const std::string& reply : replies) {
    elements.clear();
    if (!fanout::read_elements(reply, elements) || elements.size() % 2 != 0 ||
        (&reply != replies.data() && elements.size() != 2 * largest.size())) {
      return false;
    }
    largest.resize(elements.size() / 2);
    for (std::size_t i = 0; i < largest.size(); ++i) {
      std::int64_t number = 0;
      if (!fanout::read_number_reply(elements[2 * i + 1], number)) {
        return false;
      }
      largest[i] = std::max(largest[i], number);
    }
  }
  ReplyWriter writer(resp::Version::Two, merged);
  writer.array(elements.size());
  for (std::size_t i = 0; i < largest.size(); ++i) {
    const std::string_view name = resp::bulk_of(elements[2 * i]).value_or("");
    const Row row = counts.find(kind, name);
    writer.bulk(name);
    writer.integer(std::max<std::int64_t>(largest[i] - row.taps, 0) + row.sessions);
  }
  return true;
}

/// PUBSUB NUMPAT: a server counts a pattern once, however many clients have subscribed to it.
bool merge_pattern_counts(const SubscriptionCounts& counts, std::span<const std::string> replies,
                          std::string& merged) {
  std::int64_t largest = 0;
  for (const std::string& reply : replies) {
    std::int64_t number = 0;
    if (!fanout::read_number_reply(reply, number)) {
      return false;
    }
    largest = std::max(largest, number);
  }
  std::int64_t ours = 0;
  counts.for_each(ChannelKind::Pattern,
                  [&](std::string_view, const Row& row) { ours += row.taps != 0 ? 1 : 0; });
  ReplyWriter(resp::Version::Two, merged)
      .integer(std::max<std::int64_t>(largest - ours, 0) +
               static_cast<std::int64_t>(counts.heard(ChannelKind::Pattern)));
  return true;
}

/// Returns the sorted names that our own connections still subscribe to although no session does.
/// The servers may list them.
std::vector<std::string> names_being_left(pubsub::SharedSubscriptionCounts& shared,
                                          ChannelKind kind) {
  const std::lock_guard lock(shared.mutex);
  std::vector<std::string> names;
  shared.counts.for_each(kind, [&](std::string_view name, const Row& row) {
    if (row.sessions == 0 && row.taps != 0) {
      names.emplace_back(name);
    }
  });
  std::ranges::sort(names);
  return names;
}

}  // namespace

std::function<bool(std::span<const std::string> replies, std::string& merged)> pubsub_merger(
    std::shared_ptr<pubsub::SharedSubscriptionCounts> shared, const redis::Request& request) {
  const Merge merge = request.command.merge;
  const bool has_pattern = merge == Merge::Union && request.args.size() > kPatternIndex;
  const ChannelKind kind = pubsub::channel_kind_of(request.command);
  std::vector<std::string> left;
  if (merge == Merge::Union) {
    left = names_being_left(*shared, kind);
  }
  return [shared = std::move(shared), merge, has_pattern, kind, left = std::move(left),
          pattern = std::string(has_pattern ? request.args[kPatternIndex] : std::string_view())](
             std::span<const std::string> replies, std::string& merged) {
    const std::lock_guard lock(shared->mutex);
    switch (merge) {
      case Merge::Union:
        return fanout::merge_replies(merge, replies, merged) &&
               revise_names(shared->counts, kind, has_pattern ? &pattern : nullptr, left, merged);
      case Merge::SumByName:
        return merge_channel_counts(shared->counts, kind, replies, merged);
      default:
        return merge_pattern_counts(shared->counts, replies, merged);
    }
  };
}

}  // namespace kvferry::pool
