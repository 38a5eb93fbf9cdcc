#include "convergence/stores/resp_text.h"

#include <algorithm>

#include "protocol/resp/integer.h"
#include "protocol/resp/request_writer.h"
#include "protocol/resp/words.h"

namespace kvferry::convergence {
namespace {

constexpr std::string_view kCrLf = "\r\n";

/// Removes a line such as "$5\r\n" from `rest`.
bool take_number_line(std::string_view& rest, char type, std::int64_t& number) noexcept {
  if (!rest.starts_with(type)) {
    return false;
  }
  const std::size_t end = rest.find('\r');
  if (end == std::string_view::npos || !rest.substr(end).starts_with(kCrLf) ||
      !resp::read_integer(rest.substr(1, end - 1), number)) {
    return false;
  }
  rest.remove_prefix(end + kCrLf.size());
  return true;
}

bool take_bulk_string(std::string_view& rest, std::string_view& content) noexcept {
  std::int64_t length = 0;
  if (!take_number_line(rest, '$', length) || length < 0) {
    return false;
  }
  const auto size = static_cast<std::size_t>(length);
  if (size > rest.size() || !rest.substr(size).starts_with(kCrLf)) {
    return false;
  }
  content = rest.substr(0, size);
  rest.remove_prefix(size + kCrLf.size());
  return true;
}

/// Removes one value from `rest`, but only the header of an array, whose size it adds to `pending`.
bool take_one_value(std::string_view& rest, std::size_t& pending) noexcept {
  if (rest.starts_with('*')) {
    std::int64_t count = 0;
    if (!take_number_line(rest, '*', count) || count > static_cast<std::int64_t>(rest.size())) {
      return false;
    }
    pending += static_cast<std::size_t>(std::max<std::int64_t>(count, 0));
    return true;
  }
  if (rest.starts_with('$') && !rest.starts_with(kNullBulk)) {
    std::string_view content;
    return take_bulk_string(rest, content);
  }
  const std::size_t end = rest.find('\n');
  if (end == std::string_view::npos) {
    return false;
  }
  rest.remove_prefix(end + 1);
  return true;
}

/// Redis refuses expiry times below 1, all of which are in the past anyway.
Decimal expiry_argument(Expiry expiry) noexcept {
  return Decimal(std::max<Expiry>(expiry, 1));
}

}  // namespace

void append_array_header(std::string& out, std::size_t count) {
  out += resp::LengthLine('*', count).text();
}

void append_bulk(std::string& out, std::string_view word) {
  resp::write_bulk(word, [&out](std::string_view piece) { out += piece; });
}

void append_command(std::string& out, std::initializer_list<std::string_view> words) {
  resp::append_request({words.begin(), words.size()}, out);
}

void append_string_set(std::string& out, std::string_view key, const Item& item) {
  if (item.expiry == kPersistent) {
    append_command(out, {"SET", key, item.value.bytes});
  } else {
    append_command(out,
                   {"SET", key, item.value.bytes, "PXAT", expiry_argument(item.expiry).text()});
  }
}

void append_expiry_change(std::string& out, std::string_view key, Expiry expiry) {
  if (expiry == kPersistent) {
    append_command(out, {"PERSIST", key});
  } else {
    append_command(out, {"PEXPIREAT", key, expiry_argument(expiry).text()});
  }
}

std::optional<std::int64_t> integer_of(std::string_view reply) noexcept {
  std::int64_t number = 0;
  return take_number_line(reply, ':', number) ? std::optional(number) : std::nullopt;
}

std::optional<std::string_view> bulk_of(std::string_view reply) noexcept {
  std::string_view content;
  return take_bulk_string(reply, content) ? std::optional(content) : std::nullopt;
}

bool split_array(std::string_view reply, std::vector<std::string_view>& elements) {
  elements.clear();
  std::int64_t count = 0;
  if (!take_number_line(reply, '*', count) || count < 0) {
    return false;
  }
  for (; count > 0; --count) {
    const std::string_view from = reply;
    for (std::size_t pending = 1; pending > 0; --pending) {
      if (!take_one_value(reply, pending)) {
        return false;
      }
    }
    elements.push_back(from.substr(0, from.size() - reply.size()));
  }
  return reply.empty();
}

bool split_words(std::string_view reply, std::vector<std::string_view>& words) {
  words.clear();
  std::int64_t count = 0;
  if (!take_number_line(reply, '*', count) || count < 0) {
    return false;
  }
  for (; count > 0; --count) {
    if (!take_bulk_string(reply, words.emplace_back())) {
      return false;
    }
  }
  return reply.empty();
}

bool has_command_name(std::string_view command, std::string_view lower) noexcept {
  std::int64_t count = 0;
  std::string_view name;
  return take_number_line(command, '*', count) && take_bulk_string(command, name) &&
         resp::is_word(name, lower);
}

ScanPage read_scan_reply(std::string_view reply) {
  std::vector<std::string_view> parts;
  std::vector<std::string_view> keys;
  if (!split_array(reply, parts) || parts.size() != 2 || !split_words(parts[1], keys)) {
    return {.outcome = StoreOutcome::Rejected};
  }
  const std::string_view cursor = bulk_of(parts[0]).value_or("0");
  return {.outcome = StoreOutcome::Done,
          .keys = std::vector<std::string>(keys.begin(), keys.end()),
          .cursor = std::string(cursor == "0" ? "" : cursor)};
}

std::optional<std::string> redis_replay_form(std::string_view command, std::string_view reply) {
  std::vector<std::string_view> words;
  if (!has_command_name(command, "spop") || !split_words(command, words) || words.size() < 2) {
    return std::nullopt;
  }
  std::vector<std::string_view> members;
  if (const std::optional<std::string_view> member = bulk_of(reply)) {
    members.push_back(*member);
  } else if (!split_words(reply, members) || members.empty()) {
    return std::string();
  }
  std::string removal;
  members.insert(members.begin(), {"SREM", words[1]});
  resp::append_request(members, removal);
  return removal;
}

std::string_view line_after(std::string_view text, std::string_view prefix) noexcept {
  std::size_t at = text.find(prefix);
  while (at != std::string_view::npos && at != 0 && text[at - 1] != '\n') {
    at = text.find(prefix, at + 1);
  }
  if (at == std::string_view::npos) {
    return {};
  }
  const std::string_view rest = text.substr(at + prefix.size());
  return rest.substr(0, rest.find_first_of(kCrLf));
}

std::uint64_t leading_number(std::string_view text) noexcept {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace kvferry::convergence
