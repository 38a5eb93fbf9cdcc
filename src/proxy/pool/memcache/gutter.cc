#include "proxy/pool/memcache/gutter.h"

#include <charconv>
#include <cstddef>
#include <utility>

#include "core/base/check.h"
#include "core/base/line_end.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/memcache/token_walker.h"

namespace kvferry::pool {

using call::Call;
using memcache::Command;

namespace {

/// Inserting the gutter's exptime can make a line exceed the length limit.
constexpr std::string_view kTooLongLine =
    "SERVER_ERROR kvferry: the line is too long for the gutter pool\r\n";

/// Returns the index of the exptime among a classic line's words, or 0 if it has none.
std::size_t exptime_word(Command command) {
  switch (command) {
    case Command::Set:
    case Command::Add:
    case Command::Replace:
    case Command::Cas:
      return 3;
    case Command::Touch:
      return 2;
    case Command::Gat:
    case Command::Gats:
      return 1;
    default:
      return 0;
  }
}

bool has_exptime_flag(Command command) {
  return command == Command::Mg || command == Command::Ms || command == Command::Ma;
}

}  // namespace

/// Appends `exptime`, capped at the gutter's limit. An invalid one stays, for the server to refuse.
void Gutter::append_capped(std::string_view exptime) {
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(exptime.data(), exptime.data() + exptime.size(), value);
  const bool is_number = error == std::errc() && end == exptime.data() + exptime.size();
  if (is_number && (value == 0 || value > seconds_)) {
    text_ += std::to_string(seconds_);
  } else {
    text_ += exptime;
  }
}

/// Caps flag T, the item's exptime, and flag N, the exptime of an item that mg or ma creates on a
/// miss.
bool Gutter::shorten_meta(const memcache::Request& request) {
  memcache::TokenWalker words(request.line_text());
  const std::size_t fixed = request.command == Command::Ms ? 3 : 2;
  bool has_exptime = request.command != Command::Ms;
  std::size_t number = 0;
  for (std::string_view word = words.next(); !word.empty(); word = words.next()) {
    text_ += number == 0 ? "" : " ";
    const bool is_flag = ++number > fixed;
    if (is_flag && (word.front() == 'T' || word.front() == 'N')) {
      has_exptime = has_exptime || word.front() == 'T';
      text_ += word.front();
      append_capped(word.substr(1));
    } else {
      text_ += word;
    }
  }
  if (!has_exptime) {
    text_ += " T" + std::to_string(seconds_);
  }
  return true;
}

bool Gutter::shorten(const memcache::Request& request) {
  text_.clear();
  if (has_exptime_flag(request.command)) {
    return shorten_meta(request);
  }
  const std::size_t place = exptime_word(request.command);
  if (place == 0) {
    return false;
  }
  memcache::TokenWalker words(request.line_text());
  for (std::size_t number = 0; number < place; ++number) {
    text_ += words.next();
    text_ += ' ';
  }
  append_capped(words.next());
  text_ += words.rest();
  return true;
}

void Gutter::send(Call& call, const memcache::Request& request) {
  if (!shorten(request)) {
    target_->send(call, request);
    return;
  }
  text_ += base::kLineEnd;
  if (request.has_complete_value) {
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the value lies behind the line
    text_.append(request.line.data() + request.line.size(),
                 request.size_bytes - request.line.size());
  }
  const std::uint64_t streamed_from =
      request.has_complete_value ? request.value_bytes + 1 : std::uint64_t{0};
  const std::string text = std::move(text_);  // The answer may bring the next request here.
  memcache::RequestParser parser({.stream_bytes_min = streamed_from});
  if (const auto parsed = parser.parse(text); parsed.is_done()) {
    target_->send(call, parsed.value());
  } else {
    call::fail(call, kTooLongLine, call::not_sent(call::FailureKind::Rejected));
  }
}

void Gutter::send_line(Call& call, std::string_view line) {
  memcache::RequestParser parser(memcache::ParserLimits{});
  const auto parsed = parser.parse(line);
  KVF_CHECK(parsed.is_done());
  send(call, parsed.value());
}

}  // namespace kvferry::pool
