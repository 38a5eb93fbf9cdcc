#include "proxy/pool/redis/pubsub/push_reader.h"

#include <algorithm>
#include <array>

#include "core/base/line_end.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/short_reply.h"

namespace kvferry::pool {

namespace {

using Kind = call::ChannelKind;
using Verb = PushFrame::Verb;

/// This fits a type byte, a sign and 19 digits.
constexpr std::size_t kNumberLineBytesMax = 21;
constexpr std::int64_t kWordBytesMax = std::int64_t{1} << 32;

struct VerbWord {
  std::string_view word;
  Verb verb;
  Kind kind;
};
constexpr std::array<VerbWord, 9> kVerbs = {{
    {"message", Verb::Message, Kind::Channel},
    {"pmessage", Verb::Message, Kind::Pattern},
    {"smessage", Verb::Message, Kind::Shard},
    {"subscribe", Verb::Subscribed, Kind::Channel},
    {"psubscribe", Verb::Subscribed, Kind::Pattern},
    {"ssubscribe", Verb::Subscribed, Kind::Shard},
    {"unsubscribe", Verb::Unsubscribed, Kind::Channel},
    {"punsubscribe", Verb::Unsubscribed, Kind::Pattern},
    {"sunsubscribe", Verb::Unsubscribed, Kind::Shard},
}};

/// Reads the fields of one frame.
class Cursor {
 public:
  enum class State : std::uint8_t { Good, More, Bad };

  explicit Cursor(std::string_view bytes) noexcept : bytes_(bytes) {}

  State state() const noexcept { return state_; }
  bool is_good() const noexcept { return state_ == State::Good; }
  /// Returns the number of bytes consumed, or in state More, the number required.
  std::size_t at() const noexcept { return at_; }

  /// Reads the rest of a line of at most `bytes_max`, and returns it without its line end.
  std::string_view line(std::size_t bytes_max) noexcept {
    const std::string_view rest = bytes_.substr(at_);
    const std::size_t end = rest.substr(0, bytes_max + base::kLineEnd.size()).find(base::kLineEnd);
    if (end == std::string_view::npos) {
      stop(rest.size() < bytes_max + base::kLineEnd.size() ? State::More : State::Bad,
           bytes_.size() + 1);
      return {};
    }
    at_ += end + base::kLineEnd.size();
    return rest.substr(0, end);
  }
  /// Reads a line that consists of `type` and a number.
  [[gnu::always_inline]] std::int64_t number(char type) noexcept {
    const std::string_view rest = bytes_.substr(at_);
    std::size_t value = 0;
    const std::size_t size = resp::short_head_size(rest, value);
    if (size == 0 || rest.front() != type) [[unlikely]] {
      return any_number(type);
    }
    at_ += size;
    return static_cast<std::int64_t>(value);
  }
  /// Reads a bulk string. A null yields an empty view.
  std::string_view word() noexcept {
    const std::int64_t size = number('$');
    if (!is_good() || size == -1) {
      return {};
    }
    if (size < 0 || size > kWordBytesMax) {
      stop(State::Bad, at_);
      return {};
    }
    const std::size_t begin = at_;
    const std::size_t end = begin + static_cast<std::size_t>(size) + base::kLineEnd.size();
    if (bytes_.size() < end) {
      stop(State::More, end);
      return {};
    }
    at_ = end;
    return bytes_.substr(begin, static_cast<std::size_t>(size));
  }

 private:
  std::int64_t any_number(char type) noexcept {
    const std::string_view text = line(kNumberLineBytesMax);
    std::int64_t number = 0;
    if (is_good() && (!text.starts_with(type) || !resp::read_integer(text.substr(1), number))) {
      stop(State::Bad, at_);
    }
    return number;
  }
  void stop(State state, std::size_t at) noexcept {
    state_ = state;
    at_ = at;
  }

  std::string_view bytes_;
  std::size_t at_ = 0;
  State state_ = State::Good;
};

/// Reads an array of words, the first of which gives the kind of frame.
PushFrame read_array(Cursor& cursor) noexcept {
  PushFrame frame;
  const std::int64_t count = cursor.number('*');
  if (!cursor.is_good() || count < 2 || count > 4) {
    return frame;  // The default Verb::Error marks the array as invalid.
  }
  const std::string_view word = cursor.word();
  if (!cursor.is_good()) {
    return frame;
  }
  if (count == 2 && word == "pong") {
    frame.verb = Verb::Pong;
    cursor.word();
    return frame;
  }
  const auto* const found = std::ranges::find(kVerbs, word, &VerbWord::word);
  const bool is_known = found != kVerbs.end();
  const bool is_pattern_message =
      is_known && found->verb == Verb::Message && found->kind == Kind::Pattern;
  if (!is_known || count != (is_pattern_message ? 4 : 3)) {
    return frame;
  }
  frame.verb = found->verb;
  frame.kind = found->kind;
  frame.name = cursor.word();
  if (is_pattern_message && cursor.is_good()) {
    frame.channel = cursor.word();
  }
  if (cursor.is_good()) {
    if (frame.verb == Verb::Message) {
      cursor.word();
    } else {
      cursor.number(':');
    }
  }
  return frame;
}

}  // namespace

PushReader::Outcome PushReader::next(std::string_view bytes) noexcept {
  if (bytes.size() < needed_bytes_ || bytes.empty()) {
    return Outcome::need_more();
  }
  Cursor cursor(bytes);
  PushFrame frame;
  const bool is_array = bytes.front() == '*';
  if (is_array) {
    frame = read_array(cursor);
  } else if (bytes.front() == '-' || bytes.front() == '+') {
    const std::string_view line = cursor.line(resp::kReplyLineBytesMax);
    frame.verb = line == "+PONG" ? Verb::Pong : Verb::Error;
    frame.name = line;
  } else {
    return Outcome::failed(true);
  }
  if (cursor.state() == Cursor::State::More) {
    needed_bytes_ = cursor.at();
    return Outcome::need_more();
  }
  const bool is_strange = frame.verb == Verb::Error && (is_array || bytes.front() != '-');
  if (!cursor.is_good() || is_strange) {
    return Outcome::failed(true);
  }
  needed_bytes_ = 0;
  frame.size_bytes = cursor.at();
  return Outcome::done(frame);
}

}  // namespace kvferry::pool
