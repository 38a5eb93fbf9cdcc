#include "store/script/ring_form.h"

#include <cstddef>
#include <fmt/format.h>

#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::script {
namespace {

/// The digit of the protocol version follows, then d for a digest or b for a body, and the rules.
constexpr std::string_view kCallerMark = "\xfe\xffkvferry caller 1:";
/// The expiry of a key that has no item.
constexpr std::string_view kNoItem = "-";

constexpr std::int64_t kLoggedBit = 1;
constexpr std::int64_t kReadBit = 2;
constexpr std::int64_t kLimitsKeysBit = 4;  // The next bit is reserved, because 0.8.0 can set it.

}  // namespace

std::string caller_word(const RingCaller& caller) {
  return std::string(kCallerMark)
      .append(caller.version == resp::Version::Two ? "2" : "3")
      .append(caller.has_sent_digest ? "d" : "b")
      .append(caller.rules);
}

std::optional<RingCaller> read_caller_word(std::string_view word) {
  if (!word.starts_with(kCallerMark) || word.size() < kCallerMark.size() + 2) {
    return std::nullopt;
  }
  word.remove_prefix(kCallerMark.size());
  return RingCaller{.version = word[0] == '3' ? resp::Version::Three : resp::Version::Two,
                    .has_sent_digest = word[1] == 'd',
                    .rules = word.substr(2)};
}

std::string options_word(const RingScriptOptions& options) {
  std::string word;
  resp::ReplyWriter writer(resp::Version::Two, word);
  writer.integer((options.is_logged ? kLoggedBit : 0) | (options.is_read ? kReadBit : 0) |
                 (options.limits_keys ? kLimitsKeysBit : 0));
  writer.integer(static_cast<std::int64_t>(options.item_bytes_max));
  writer.integer(options.time_max.count());
  writer.bulk(options.hash_tag);
  return word;
}

std::optional<RingScriptOptions> read_options_word(std::string_view word) {
  resp::ReplyCursor cursor(word);
  RingScriptOptions options;
  std::int64_t bits = 0;
  std::int64_t item_bytes_max = 0;
  std::int64_t time_max_ms = 0;
  if (!cursor.integer(bits) || !cursor.integer(item_bytes_max) || !cursor.integer(time_max_ms) ||
      !cursor.text(options.hash_tag)) {
    return std::nullopt;
  }
  options.is_logged = (bits & kLoggedBit) != 0;
  options.is_read = (bits & kReadBit) != 0;
  options.limits_keys = (bits & kLimitsKeysBit) != 0;
  options.item_bytes_max = static_cast<std::uint64_t>(item_bytes_max);
  options.time_max = base::Millis(time_max_ms);
  return options;
}

void begin_report(const Report& report, std::size_t change_count, std::string& out) {
  constexpr std::size_t kWordsPerChange = 3;
  resp::ReplyWriter writer(resp::Version::Two, out);
  writer.array(2 + (kWordsPerChange * change_count));
  writer.bulk(report.reply);
  writer.bulk(report.is_stopped ? "1" : "0");
}

void append_change(std::string_view key, const std::optional<Item>& item, std::string& out) {
  const fmt::format_int expiry(item ? item->expiry_ms : 0);
  resp::ReplyWriter writer(resp::Version::Two, out);
  writer.bulk(key);
  writer.bulk(item ? std::string_view(expiry.data(), expiry.size()) : kNoItem);
  writer.bulk(item ? item->value : "");
}

Report read_report(std::string_view bytes, std::vector<ChangedKey>& changes) {
  changes.clear();
  resp::ReplyCursor cursor(bytes);
  std::int64_t count = 0;
  std::string_view reply;
  std::string_view stopped;
  if (!cursor.array(count) || !cursor.text(reply) || !cursor.text(stopped)) {
    return {.reply = bytes};
  }
  std::string_view key;
  std::string_view expiry;
  Item item;
  while (cursor.text(key) && cursor.text(expiry) && cursor.text(item.value)) {
    const bool is_present = resp::read_integer(expiry, item.expiry_ms);
    changes.push_back({.key = key, .item = is_present ? std::optional(item) : std::nullopt});
  }
  return {.reply = reply, .is_stopped = stopped == "1"};
}

}  // namespace kvferry::script
