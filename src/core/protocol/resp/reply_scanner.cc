#include "core/protocol/resp/reply_scanner.h"

#include <algorithm>
#include <limits>

#include "core/base/line_end.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/short_reply.h"

namespace kvferry::resp {

namespace {

constexpr std::string_view kLineTypes = "+-:_,#(";
constexpr std::string_view kBulkTypes = "$!=";
constexpr std::string_view kAggregateTypes = "*%~|>";

}  // namespace

ReplyScanner::Scan ReplyScanner::scan(std::string_view bytes) noexcept {
  std::size_t at = 0;
  if (is_between_ && !bytes.empty()) {
    if (const ShortHead head = short_aggregate_head(bytes); head.size_bytes != 0) {
      type_ = bytes.front();
      is_between_ = false;
      begin_aggregate(head.element_count);
      elements_left_ = head.element_count;
      at = head.size_bytes;
    }
  }
  Step step = Step::Go;
  while (step == Step::Go) {
    if (is_in_aggregate_ && phase_ == Phase::Type) {
      const ShortElements skipped =
          skip_short_elements({bytes.data() + at, bytes.size() - at}, elements_left_);
      at += skipped.size_bytes;
      elements_left_ = skipped.elements_left;
      null_count_ += skipped.null_count;
      if (elements_left_ == 0) {
        step = end_reply();
        break;
      }
    }
    if (at == bytes.size()) {
      return {.state = State::More, .taken_bytes = at};
    }
    step = take(bytes, at);
  }
  return {.state = step == Step::End ? State::End : State::Bad, .taken_bytes = at};
}

ReplyScanner::Step ReplyScanner::take(std::string_view bytes, std::size_t& at) noexcept {
  switch (phase_) {
    case Phase::Type:
      return take_type(bytes[at++]);
    case Phase::Line:
      return take_line(bytes, at);
    case Phase::Number:
      return take_number(bytes[at++]);
    case Phase::Bulk:
      take_bulk(bytes, at);
      return Step::Go;
    case Phase::BulkEnd:
      return take_bulk_end(bytes[at++]);
  }
  return Step::Bad;
}

void ReplyScanner::take_bulk(std::string_view bytes, std::size_t& at) noexcept {
  const std::uint64_t size = std::min<std::uint64_t>(bulk_left_, bytes.size() - at);
  at += static_cast<std::size_t>(size);
  expect_bulk(bulk_left_ - size);
}

/// Expects `bytes` more bytes of a bulk string, and then its line end.
void ReplyScanner::expect_bulk(std::uint64_t bytes) noexcept {
  phase_ = bytes == 0 ? Phase::BulkEnd : Phase::Bulk;
  bulk_left_ = bytes == 0 ? base::kLineEndBytes : bytes;
}

ReplyScanner::Step ReplyScanner::take_bulk_end(char byte) noexcept {
  if (byte != (bulk_left_ == base::kLineEndBytes ? '\r' : '\n')) {
    return Step::Bad;
  }
  return --bulk_left_ == 0 ? on_element() : Step::Go;
}

ReplyScanner::Step ReplyScanner::take_type(char byte) noexcept {
  is_between_ = false;
  element_type_ = byte;
  if (is_outermost()) {
    type_ = byte;
  } else if (byte == '>') {
    return Step::Bad;
  }
  if (kLineTypes.find(byte) != std::string_view::npos) {
    null_count_ += byte == '_' ? 1 : 0;
    phase_ = Phase::Line;
    last_byte_ = 0;
    return Step::Go;
  }
  if (kBulkTypes.find(byte) != std::string_view::npos ||
      kAggregateTypes.find(byte) != std::string_view::npos) {
    phase_ = Phase::Number;
    number_bytes_ = 0;
    return Step::Go;
  }
  return Step::Bad;
}

ReplyScanner::Step ReplyScanner::take_line(std::string_view bytes, std::size_t& at) noexcept {
  const std::size_t end = std::min(bytes.find('\n', at), bytes.size());
  if (end > at) {
    last_byte_ = bytes[end - 1];
  }
  if (end == bytes.size()) {
    at = end;
    return Step::Go;
  }
  at = end + 1;
  return last_byte_ == '\r' ? on_element() : Step::Bad;
}

ReplyScanner::Step ReplyScanner::take_number(char byte) noexcept {
  if (byte == '\n') {
    return on_number();
  }
  if (number_bytes_ == number_.size()) {
    return Step::Bad;
  }
  number_[number_bytes_++] = byte;
  return Step::Go;
}

ReplyScanner::Step ReplyScanner::on_number() noexcept {
  std::string_view text(number_.data(), number_bytes_);
  if (!text.ends_with('\r')) {
    return Step::Bad;
  }
  text.remove_suffix(1);
  std::int64_t number = 0;
  if (!read_integer(text, number)) {
    return Step::Bad;
  }
  return kBulkTypes.find(element_type_) != std::string_view::npos ? on_bulk_length(number)
                                                                  : on_count(number);
}

ReplyScanner::Step ReplyScanner::on_bulk_length(std::int64_t length) noexcept {
  if (length < 0) {
    ++null_count_;
    return length == -1 && element_type_ == '$' ? on_element() : Step::Bad;
  }
  expect_bulk(static_cast<std::uint64_t>(length));
  return Step::Go;
}

ReplyScanner::Step ReplyScanner::on_count(std::int64_t count) noexcept {
  const bool is_attribute = element_type_ == '|';
  if (count < 0) {
    ++null_count_;
    return count == -1 && element_type_ == '*' ? on_element() : Step::Bad;
  }
  const std::int64_t factor = is_attribute || element_type_ == '%' ? 2 : 1;
  if (count > kElementsMax / factor ||
      elements_left_ > std::numeric_limits<std::int64_t>::max() - kElementsMax) {
    return Step::Bad;
  }
  // An aggregate is replaced by its elements. An attribute only adds its own, because the element
  // that it describes is still to come.
  if (is_outermost() && !is_attribute) {
    begin_aggregate(static_cast<std::uint32_t>(count * factor));
  }
  elements_left_ += count * factor;
  phase_ = Phase::Type;
  return is_attribute ? Step::Go : on_element();
}

ReplyScanner::Step ReplyScanner::on_element() noexcept {
  phase_ = Phase::Type;
  return --elements_left_ != 0 ? Step::Go : end_reply();
}

void ReplyScanner::begin_aggregate(std::uint32_t element_count) noexcept {
  is_in_aggregate_ = true;
  element_count_ = element_count;
  null_count_ = 0;
}

ReplyScanner::Step ReplyScanner::end_reply() noexcept {
  elements_left_ = 1;
  is_in_aggregate_ = false;
  is_between_ = true;
  return Step::End;
}

}  // namespace kvferry::resp
