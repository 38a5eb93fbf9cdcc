#include "proxy/topology/reply_value.h"

#include <limits>
#include <utility>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::topology {
namespace {

const ReplyValue& null_value() {
  static const ReplyValue kNull;
  return kNull;
}

// NOLINTNEXTLINE(misc-no-recursion): kReplyDepthMax limits the depth.
bool read_tree(resp::ReplyCursor& cursor, ReplyValue& value, std::size_t depth,
               std::size_t& total) {
  using Kind = ReplyValue::Kind;
  if (depth > kReplyDepthMax || ++total > kReplyValuesMax) {
    return false;
  }
  if (cursor.null()) {
    return true;
  }
  const char type = cursor.type();
  if (std::int64_t count = 0; type == '*' && cursor.array(count)) {
    value.kind = Kind::Array;
    while (count > 0 && read_tree(cursor, value.items.emplace_back(), depth + 1, total)) {
      --count;
    }
    return count == 0;
  }
  value.kind = Kind::Text;
  if (type == '-' || type == ':') {
    value.kind = type == '-' ? Kind::Error : Kind::Integer;
  }
  std::string_view text;
  const bool is_read = value.is_text() ? cursor.text(text) : cursor.line(text);
  value.text = text;
  return is_read;
}

}  // namespace

std::optional<std::uint64_t> ReplyValue::number() const {
  return is_error() ? std::nullopt : base::to_number(text);
}

std::optional<std::uint16_t> ReplyValue::port() const {
  const std::uint64_t value = number().value_or(0);
  if (value == 0 || value > std::numeric_limits<std::uint16_t>::max()) {
    return std::nullopt;
  }
  return static_cast<std::uint16_t>(value);
}

const ReplyValue& ReplyValue::item(std::size_t index) const {
  return index < items.size() ? items[index] : null_value();
}

const ReplyValue& ReplyValue::field(std::string_view name) const {
  for (std::size_t index = 0; index + 1 < items.size(); index += 2) {
    if (items[index].text == name) {
      return items[index + 1];
    }
  }
  return null_value();
}

base::Result<ReplyValue> parse_reply(std::string_view bytes) {
  resp::ReplyCursor cursor(bytes);
  std::size_t total = 0;
  ReplyValue value;
  if (!read_tree(cursor, value, 0, total) || !cursor.is_over()) {
    return bad_answer("its reply is not RESP2, or has too many or too deeply nested values");
  }
  return value;
}

std::string excerpt(std::string_view text) {
  std::string shown = "'";
  for (const char byte : text.substr(0, kQuotedBytesMax)) {
    shown += byte >= ' ' && byte <= '~' ? byte : '?';
  }
  return shown + (text.size() > kQuotedBytesMax ? "...'" : "'");
}

base::Error bad_answer(std::string reason) {
  return {base::ErrorCode::InvalidInput, std::move(reason)};
}

}  // namespace kvferry::topology
