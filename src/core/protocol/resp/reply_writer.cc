#include "core/protocol/resp/reply_writer.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "core/base/line_end.h"

namespace kvferry::resp {

namespace {

/// This fits the longest number: a sign, 17 digits, a point, and a signed three-digit exponent.
using NumberText = std::array<char, 32>;

template <typename Number>
std::string_view digits_of(Number number, NumberText& room) {
  const auto [end, error] = std::to_chars(room.data(), room.data() + room.size(), number);
  return {room.data(), static_cast<std::size_t>(end - room.data())};
}

std::string_view text_of_double(double number, NumberText& room) {
  if (std::isnan(number)) {
    return "nan";
  }
  if (std::isinf(number)) {
    return number > 0 ? "inf" : "-inf";
  }
  return digits_of(number, room);
}

}  // namespace

void ReplyWriter::line(char type, std::string_view text) {
  text_.push_back(type);
  text_.append(text).append(base::kLineEnd);
}

void ReplyWriter::begin(char type, std::uint64_t count) {
  // Every bulk string has this line, so it is composed here and appended in one piece.
  NumberText head{type};
  char* const digits_end = std::to_chars(&head[1], &head.back() - base::kLineEndBytes, count).ptr;
  const char* const end = std::ranges::copy(base::kLineEnd, digits_end).out;
  text_.append(head.data(), static_cast<std::size_t>(end - head.data()));
}

void ReplyWriter::error(std::string_view text) {
  const std::size_t from = text_.size();
  text_.push_back('-');
  text_.append(text);
  std::replace_if(
      text_.begin() + static_cast<std::ptrdiff_t>(from), text_.end(),
      [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
  text_.append(base::kLineEnd);
}

void ReplyWriter::integer(std::int64_t number) {
  NumberText room{};
  line(':', digits_of(number, room));
}

std::string* ReplyWriter::begin_bulk(std::size_t bytes, std::size_t reserved_bytes) {
  if (text_.size() > limit_bytes_) [[unlikely]] {
    is_cut_ = true;
    return nullptr;
  }
  begin('$', bytes);
  text_.reserve(text_.size() + reserved_bytes + base::kLineEndBytes);
  return &text_;
}

void ReplyWriter::bulk(std::string_view bytes) {
  // Without a reservation, the line end would make the text grow again, which copies the value.
  constexpr std::size_t kReservedBytesMin = 1024;
  if (bytes.size() < kReservedBytesMin && text_.size() <= limit_bytes_) [[likely]] {
    begin('$', bytes.size());
  } else if (begin_bulk(bytes.size(), bytes.size()) == nullptr) {
    return;
  }
  text_.append(bytes).append(base::kLineEnd);
}

void ReplyWriter::boolean(bool is_true) {
  if (version_ == Version::Two) {
    integer(is_true ? 1 : 0);
  } else {
    line('#', is_true ? "t" : "f");
  }
}

void ReplyWriter::number(double number) {
  NumberText room{};
  const std::string_view text = text_of_double(number, room);
  if (version_ == Version::Two) {
    bulk(text);
  } else {
    line(',', text);
  }
}

void ReplyWriter::verbatim(std::string_view format, std::string_view bytes) {
  if (version_ == Version::Two) {
    bulk(bytes);
    return;
  }
  begin('=', format.size() + 1 + bytes.size());
  text_.append(format).append(":").append(bytes).append(base::kLineEnd);
}

void ReplyWriter::map(std::uint64_t count) {
  if (version_ == Version::Two) {
    begin('*', 2 * count);
  } else {
    begin('%', count);
  }
}

}  // namespace kvferry::resp
