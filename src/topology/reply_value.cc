#include "topology/reply_value.h"

#include <charconv>
#include <limits>
#include <utility>

namespace kvferry::topology {
namespace {

constexpr std::string_view kLineEnd = "\r\n";

const ReplyValue& null_value() {
  static const ReplyValue kNull;
  return kNull;
}

class TreeReader {
 public:
  explicit TreeReader(std::string_view bytes) : rest_(bytes) {}

  bool is_at_end() const { return rest_.empty(); }

  // NOLINTNEXTLINE(misc-no-recursion): kReplyDepthMax limits the depth.
  bool read(ReplyValue& value, std::size_t depth) {
    const std::size_t end = rest_.find(kLineEnd);
    if (end == std::string_view::npos || end == 0 || depth > kReplyDepthMax ||
        ++value_count_ > kReplyValuesMax) {
      return false;
    }
    const char type = rest_.front();
    const std::string_view line = rest_.substr(1, end - 1);
    rest_.remove_prefix(end + kLineEnd.size());
    if (type != '$' && type != '*') {
      return read_simple(value, type, line);
    }
    if (line == "-1") {
      return true;
    }
    const auto size = unsigned_of(line);
    if (!size || *size > rest_.size()) {
      return false;
    }
    if (type == '$') {
      return read_bulk(value, *size);
    }
    value.kind = ReplyValue::Kind::Array;
    while (value.items.size() < *size) {
      if (!read(value.items.emplace_back(), depth + 1)) {
        return false;
      }
    }
    return true;
  }

 private:
  static bool read_simple(ReplyValue& value, char type, std::string_view line) {
    value.text = line;
    switch (type) {
      case '+':
        value.kind = ReplyValue::Kind::Text;
        return true;
      case '-':
        value.kind = ReplyValue::Kind::Error;
        return true;
      case ':':
        value.kind = ReplyValue::Kind::Integer;
        return true;
      default:
        return false;
    }
  }

  bool read_bulk(ReplyValue& value, std::size_t size) {
    if (!rest_.substr(size).starts_with(kLineEnd)) {
      return false;
    }
    value.kind = ReplyValue::Kind::Text;
    value.text = rest_.substr(0, size);
    rest_.remove_prefix(size + kLineEnd.size());
    return true;
  }

  std::string_view rest_;
  std::size_t value_count_ = 0;
};

}  // namespace

std::optional<std::uint64_t> ReplyValue::number() const {
  return is_error() ? std::nullopt : unsigned_of(text);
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
  TreeReader reader(bytes);
  ReplyValue value;
  if (!reader.read(value, 0) || !reader.is_at_end()) {
    return bad_answer("its reply is not RESP2, or has too many or too deeply nested values");
  }
  return value;
}

std::optional<std::uint64_t> unsigned_of(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size()) {
    return std::nullopt;
  }
  return value;
}

std::string_view take_until(std::string_view& rest, char separator) {
  const std::string_view taken = rest.substr(0, rest.find(separator));
  rest.remove_prefix(taken.size() == rest.size() ? taken.size() : taken.size() + 1);
  return taken;
}

std::string_view info_field(std::string_view info, std::string_view name) {
  while (!info.empty()) {
    std::string_view line = take_until(info, '\n');
    if (take_until(line, ':') == name) {
      return take_until(line, '\r');
    }
  }
  return {};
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
