#include "core/protocol/redis_commands/reply_lifter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "core/base/line_end.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::redis {
namespace {

using Form = ReplyShape::Form;

constexpr ReplyShape kUnchanged{};
constexpr std::string_view kNull = "_\r\n";
constexpr std::string_view kLineTypes = "+-:_,#(";
constexpr std::string_view kHeadTypes = "$*!=%~";
/// This prefix marks a RESP3 verbatim string as plain text.
constexpr std::string_view kTextFormat = "txt:";
/// No number that a server writes is this long.
constexpr std::int64_t kNumberBytesMax = 64;
/// No field name that the lifter looks for is longer.
constexpr std::size_t kNameBytesMax = 32;

const ReplyShape* or_plain(const ReplyShape* shape) {
  return shape == nullptr ? &kUnchanged : shape;
}

/// Whether `text` is a number as servers write it, such as "-1.5e+20", "inf" or "nan".
bool is_number(std::string_view text) {
  if (text.starts_with('-')) {
    text.remove_prefix(1);
  }
  const bool has_digit = !text.empty() && text.front() >= '0' && text.front() <= '9';
  return text == "inf" || text == "nan" ||
         (has_digit && text.find_first_not_of("0123456789+-.e") == std::string_view::npos);
}

void append_head(char type, std::int64_t count, std::string& out) {
  out += resp::LengthLine(type, static_cast<std::uint64_t>(count)).text();
}

}  // namespace

ReplyLifter::ReplyLifter(std::vector<const ReplyShape*> elements)
    : shape_(&kUnchanged), elements_(std::move(elements)) {}

void ReplyLifter::lift(std::string_view bytes, std::string& out) {
  while (!bytes.empty()) {
    switch (phase_) {
      case Phase::Type:
        begin_element(bytes.front(), out);
        break;
      case Phase::Line:
        take_line(bytes, out);
        break;
      case Phase::Head:
        take_head(bytes, out);
        break;
      case Phase::Bulk:
        take_bulk(bytes, out);
        break;
      case Phase::Number:
        take_number(bytes, out);
        break;
      case Phase::Raw:
        out += bytes;
        return;
    }
  }
}

const ReplyShape* ReplyLifter::next_shape(std::string& out) {
  const Level& level = levels_.back();
  if (levels_.size() == 1 && !elements_.empty()) {
    const std::size_t at =
        elements_.size() - std::min(static_cast<std::size_t>(level.left), elements_.size());
    return elements_[at];
  }
  const ReplyShape& shape = *level.shape;
  switch (level.form) {
    case Form::Map:
      is_naming_ = !level.is_value && !shape.fields.empty();
      return level.is_value ? or_plain(level.field == nullptr ? shape.inner : level.field)
                            : &kUnchanged;
    case Form::Pairs:
      out += level.is_value ? "" : "*2\r\n";
      return level.is_value ? or_plain(shape.inner) : &kUnchanged;
    case Form::PairMap:
      is_half_ = true;
      return &kUnchanged;
    default:
      return or_plain(level.left == 1 && shape.last != nullptr ? shape.last : shape.inner);
  }
}

/// It does not consume `type`, which is the first byte of the element's line.
void ReplyLifter::begin_element(char type, std::string& out) {
  is_half_ = is_naming_ = false;
  name_.clear();
  if (!levels_.empty()) {
    shape_ = next_shape(out);
  }
  if (kHeadTypes.find(type) != std::string_view::npos) {
    phase_ = Phase::Head;
    head_.clear();
    return;
  }
  if (is_half_) {
    out += kNull;  // Add a null name for this value, because a map needs as many names as values.
  }
  phase_ = kLineTypes.find(type) != std::string_view::npos ? Phase::Line : Phase::Raw;
}

void ReplyLifter::take_line(std::string_view& bytes, std::string& out) {
  const std::size_t end = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
  const bool is_end = bytes[end - 1] == '\n';
  out += bytes.substr(0, end);
  bytes.remove_prefix(end);
  if (is_end) {
    end_element();
  }
}

void ReplyLifter::take_head(std::string_view& bytes, std::string& out) {
  const std::size_t end = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
  head_ += bytes.substr(0, end);
  bytes.remove_prefix(end);
  if (head_.back() == '\n') {
    on_head(out);
  }
}

void ReplyLifter::on_head(std::string& out) {
  const char type = head_.front();
  std::int64_t number = 0;
  const std::string_view line = head_;
  if (line.size() <= 1 + base::kLineEndBytes ||
      !resp::read_integer(line.substr(1, line.size() - 1 - base::kLineEndBytes), number)) {
    out += line;  // The line is malformed, so it passes through unchanged.
    phase_ = Phase::Raw;
    return;
  }
  const bool is_string = type == '$' || type == '!' || type == '=';
  const bool is_pair = is_half_ && type == '*' && number == 2;
  if (is_pair) {
    push(Form::Plain, number);
    return;
  }
  if (is_half_) {
    out += kNull;
  }
  if (number < 0) {
    out += kNull;
    end_element();
  } else if (is_string) {
    on_string(number, out);
  } else {
    on_array(number, out);
  }
}

void ReplyLifter::on_string(std::int64_t length, std::string& out) {
  bulk_left_ = static_cast<std::uint64_t>(length) + base::kLineEndBytes;
  phase_ = Phase::Bulk;
  const bool is_plain = head_.front() == '$';
  if (is_plain && shape_->form == Form::Number && length <= kNumberBytesMax) {
    phase_ = Phase::Number;
    head_.clear();
  } else if (is_plain && shape_->form == Form::Text) {
    append_head('=', length + static_cast<std::int64_t>(kTextFormat.size()), out);
    out += kTextFormat;
  } else {
    out += head_;
  }
}

void ReplyLifter::on_array(std::int64_t count, std::string& out) {
  const char type = head_.front();
  const bool is_even = count % 2 == 0;
  Form form = Form::Plain;
  std::int64_t elements = count;
  if (type == '%') {
    // A map keeps its header, but its names still select the shapes of its values.
    form = shape_->form == Form::Map ? Form::Map : Form::Plain;
    elements = 2 * count;
    out += head_;
  } else if (type == '*' && shape_->form == Form::Set) {
    append_head('~', count, out);
  } else if (type == '*' && shape_->form == Form::Map && is_even) {
    form = Form::Map;
    append_head('%', count / 2, out);
  } else if (type == '*' && shape_->form == Form::Pairs && is_even) {
    form = Form::Pairs;
    append_head('*', count / 2, out);
  } else if (type == '*' && shape_->form == Form::PairMap) {
    form = Form::PairMap;
    append_head('%', count, out);
  } else {
    out += head_;
  }
  if (elements == 0) {
    end_element();
  } else {
    push(form, elements);
  }
}

void ReplyLifter::push(Form form, std::int64_t elements) {
  levels_.push_back(
      Level{.shape = shape_, .form = form, .left = elements, .field = nullptr, .is_value = false});
  phase_ = Phase::Type;
}

void ReplyLifter::take_bulk(std::string_view& bytes, std::string& out) {
  const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(bulk_left_, bytes.size()));
  out += bytes.substr(0, size);
  if (is_naming_ && name_.size() < kNameBytesMax) {
    name_ += bytes.substr(0, std::min(size, kNameBytesMax));
  }
  bytes.remove_prefix(size);
  bulk_left_ -= size;
  if (bulk_left_ == 0) {
    end_element();
  }
}

void ReplyLifter::take_number(std::string_view& bytes, std::string& out) {
  const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(bulk_left_, bytes.size()));
  head_ += bytes.substr(0, size);
  bytes.remove_prefix(size);
  bulk_left_ -= size;
  if (bulk_left_ != 0) {
    return;
  }
  const std::string_view text =
      std::string_view(head_).substr(0, head_.size() - base::kLineEndBytes);
  if (is_number(text)) {
    out += ',';
  } else {
    append_head('$', static_cast<std::int64_t>(text.size()), out);
  }
  out += head_;
  end_element();
}

void ReplyLifter::end_element() {
  phase_ = Phase::Type;
  while (!levels_.empty()) {
    Level& level = levels_.back();
    if (level.form == Form::Map && !level.is_value) {
      const std::string_view name = std::string_view(name_).substr(0, name_.find('\r'));
      const auto found = std::ranges::find(level.shape->fields, name, &ReplyShape::Field::name);
      level.field = found == level.shape->fields.end() ? nullptr : found->shape;
    }
    level.is_value = !level.is_value;
    if (--level.left != 0) {
      return;
    }
    levels_.pop_back();
  }
}

}  // namespace kvferry::redis
