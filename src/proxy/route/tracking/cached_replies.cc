#include "proxy/route/tracking/cached_replies.h"

#include <array>
#include <cstring>

#include "core/base/check.h"

namespace kvferry::route {

namespace {

struct CachedReplyHead {
  base::SteadyTime::rep read_at;
  base::SteadyTime::rep expires_at;
  std::size_t question_bytes;
  std::size_t reply_bytes;
};

/// Removes the first reply from `entry`, which is not empty.
CachedReply take_cached_reply(std::string_view& entry) {
  CachedReplyHead head{};
  KVF_CHECK(entry.size() >= sizeof(head));
  std::memcpy(&head, entry.data(), sizeof(head));
  const std::string_view body = entry.substr(sizeof(head));
  KVF_CHECK(body.size() >= head.question_bytes + head.reply_bytes);
  entry = body.substr(head.question_bytes + head.reply_bytes);
  return {.question = body.substr(0, head.question_bytes),
          .reply = body.substr(head.question_bytes, head.reply_bytes),
          .read_at = base::SteadyTime(base::SteadyTime::duration(head.read_at)),
          .expires_at = base::SteadyTime(base::SteadyTime::duration(head.expires_at))};
}

void append_cached_reply(const CachedReply& cached, std::string& out) {
  const CachedReplyHead head{.read_at = cached.read_at.time_since_epoch().count(),
                             .expires_at = cached.expires_at.time_since_epoch().count(),
                             .question_bytes = cached.question.size(),
                             .reply_bytes = cached.reply.size()};
  std::array<char, sizeof(head)> bytes{};
  std::memcpy(bytes.data(), &head, sizeof(head));
  out.append(bytes.data(), bytes.size()).append(cached.question).append(cached.reply);
}

}  // namespace

std::optional<std::string_view> find_cached_reply(std::string_view entry, std::string_view question,
                                                  Freshness freshness) {
  while (!entry.empty()) {
    const CachedReply cached = take_cached_reply(entry);
    if (cached.question == question && freshness.holds_for(cached)) {
      return cached.reply;
    }
  }
  return std::nullopt;
}

void add_cached_reply(std::string_view entry, const CachedReply& added, Freshness freshness,
                      std::size_t bytes_max, std::string& out) {
  out.clear();
  append_cached_reply(added, out);
  for (std::size_t count = 1; count < kCachedRepliesMax && !entry.empty();) {
    const CachedReply cached = take_cached_reply(entry);
    if (cached.question != added.question && freshness.holds_for(cached) &&
        out.size() + cached.question.size() + cached.reply.size() <= bytes_max) {
      append_cached_reply(cached, out);
      ++count;
    }
  }
}

}  // namespace kvferry::route
