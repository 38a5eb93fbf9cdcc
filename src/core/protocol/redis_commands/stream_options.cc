#include "core/protocol/redis_commands/stream_options.h"

#include <algorithm>
#include <cstdint>

#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/words.h"

namespace kvferry::redis {

using resp::is_among;

GroupRead group_read_of(Words words) noexcept {
  GroupRead read;
  std::size_t at = 1;
  for (; at + 2 < words.size() && !resp::is_word(words[at], "streams"); ++at) {
    if (resp::is_word(words[at], "group")) {
      read.group = words[at + 1];
      read.consumer = words[at + 2];
      at += 2;
    } else if (is_among(words[at], {"count", "block"})) {
      ++at;
    } else if (resp::is_word(words[at], "claim")) {
      read.claims = true;
      ++at;
    } else if (resp::is_word(words[at], "noack")) {
      read.is_acknowledged = false;
    } else {
      read.has_other_option = true;
    }
  }
  read.head = words.first(std::min(at + 1, words.size()));
  read.ids = words.last((words.size() - read.head.size()) / 2);
  read.keys = words.subspan(read.head.size(), read.ids.size());
  return read;
}

StreamOptions stream_options_of(Words words) noexcept {
  StreamOptions options;
  const auto take = [&](std::size_t count) {
    const Words taken = words.subspan(options.end, std::min(count, words.size() - options.end));
    options.end += taken.size();
    return taken;
  };
  while (options.end < words.size()) {
    const std::string_view word = words[options.end];
    if (is_among(word, {"maxlen", "minid"})) {
      const bool has_sign =
          options.end + 1 < words.size() && is_among(words[options.end + 1], {"~", "="});
      options.trim = take(has_sign ? 3 : 2);
    } else if (is_among(word, {"idmp", "idmpauto"})) {
      options.idempotence = take(resp::is_word(word, "idmp") ? 3 : 2);
    } else if (resp::is_word(word, "limit")) {
      options.limit = take(2);
    } else if (resp::is_word(word, "nomkstream")) {
      options.creation = take(1);
    } else if (is_among(word, {"keepref", "delref", "acked"})) {
      options.references = take(1);
    } else {
      break;
    }
  }
  return options;
}

std::size_t claim_options_at(Words words) noexcept {
  return resp::index_among(words, kClaimIdsAt,
                           {"idle", "time", "retrycount", "force", "justid", "lastid"});
}

bool is_deleted_entry(std::string_view entry) noexcept {
  resp::ReplyCursor cursor(entry);
  std::int64_t count = 0;
  return cursor.array(count) && cursor.skip() && (count < 2 || cursor.null());
}

}  // namespace kvferry::redis
