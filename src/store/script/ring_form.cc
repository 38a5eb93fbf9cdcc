#include "store/script/ring_form.h"

#include <cstddef>
#include <fmt/format.h>

#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::script {
namespace {

/// The digit of the protocol version follows, and then the rules.
constexpr std::string_view kCallerMark = "\xfe\xffkvferry caller 1:";
/// The expiry of a key that has no item.
constexpr std::string_view kNoItem = "-";

enum TermsBit : std::int64_t { kLoggedBit = 1, kReadBit = 2, kLimitsKeysBit = 4 };

}  // namespace

std::string caller_word(const RingCaller& caller) {
  return std::string(kCallerMark)
      .append(caller.version == resp::Version::Two ? "2" : "3")
      .append(caller.rules);
}

std::optional<RingCaller> read_caller_word(std::string_view word) {
  if (!word.starts_with(kCallerMark) || word.size() == kCallerMark.size()) {
    return std::nullopt;
  }
  word.remove_prefix(kCallerMark.size());
  return RingCaller{.version = word.front() == '3' ? resp::Version::Three : resp::Version::Two,
                    .rules = word.substr(1)};
}

std::string terms_word(const RingTerms& terms) {
  std::string word;
  resp::ReplyWriter writer(resp::Version::Two, word);
  writer.integer((terms.is_logged ? kLoggedBit : TermsBit{}) |
                 (terms.is_read ? kReadBit : TermsBit{}) |
                 (terms.limits_keys ? kLimitsKeysBit : TermsBit{}));
  writer.integer(static_cast<std::int64_t>(terms.item_bytes_max));
  writer.bulk(terms.hash_tag);
  writer.bulk(terms.reserved_prefix);
  return word;
}

std::optional<RingTerms> read_terms_word(std::string_view word) {
  resp::ReplyCursor cursor(word);
  RingTerms terms;
  std::int64_t bits = 0;
  std::int64_t item_bytes_max = 0;
  if (!cursor.integer(bits) || !cursor.integer(item_bytes_max) || !cursor.text(terms.hash_tag) ||
      !cursor.text(terms.reserved_prefix)) {
    return std::nullopt;
  }
  terms.is_logged = (bits & kLoggedBit) != 0;
  terms.is_read = (bits & kReadBit) != 0;
  terms.limits_keys = (bits & kLimitsKeysBit) != 0;
  terms.item_bytes_max = static_cast<std::uint64_t>(item_bytes_max);
  return terms;
}

void append_change(std::string_view key, const std::optional<Item>& item, std::string& body) {
  const fmt::format_int expiry(item ? item->expiry_ms : 0);
  resp::ReplyWriter writer(resp::Version::Two, body);
  writer.bulk(key);
  writer.bulk(item ? std::string_view(expiry.data(), expiry.size()) : kNoItem);
  writer.bulk(item ? item->value : "");
}

std::string_view read_report(std::string_view report, std::vector<ChangedKey>& changes) {
  changes.clear();
  resp::ReplyCursor cursor(report);
  std::int64_t count = 0;
  std::string_view reply;
  if (!cursor.array(count) || !cursor.text(reply)) {
    return report;
  }
  std::string_view key;
  std::string_view expiry;
  Item item;
  while (cursor.text(key) && cursor.text(expiry) && cursor.text(item.value)) {
    const bool is_present = resp::read_integer(expiry, item.expiry_ms);
    changes.push_back({.key = key, .item = is_present ? std::optional(item) : std::nullopt});
  }
  return reply;
}

}  // namespace kvferry::script
