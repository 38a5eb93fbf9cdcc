#include "proxy/observe/traceparent.h"

#include <algorithm>

namespace kvferry::observe {
namespace {

constexpr std::string_view kLowerHexDigits = "0123456789abcdef";
/// Each x stands for one digit.
constexpr std::string_view kTraceparentForm =
    "00-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
static_assert(kTraceparentForm.size() == Traceparent().size());
constexpr std::size_t kTraceIdAt = 3;
constexpr std::size_t kSpanIdAt = 36;
constexpr std::size_t kTraceFlagsAt = 53;
constexpr std::uint64_t kSampledFlag = 1;

bool fits_traceparent_form(char byte, char form) noexcept {
  return form == 'x' ? kLowerHexDigits.find(byte) != std::string_view::npos : byte == form;
}

std::uint64_t read_hex_digits(std::string_view digits) noexcept {
  std::uint64_t number = 0;
  for (const char digit : digits) {
    number = number << 4 | kLowerHexDigits.find(digit);
  }
  return number;
}

}  // namespace

char* write_id(std::uint64_t id, char* out) noexcept {
  for (std::size_t i = kIdDigits; i > 0; --i) {
    out[i - 1] = kLowerHexDigits[id & 0xf];
    id >>= 4;
  }
  return out + kIdDigits;
}

Traceparent compose_traceparent(const SpanContext& context) noexcept {
  Traceparent text{};
  std::ranges::copy(kTraceparentForm, text.begin());
  write_id(context.trace_low, write_id(context.trace_high, &text[kTraceIdAt]));
  write_id(context.span, &text[kSpanIdAt]);
  text[kTraceFlagsAt] = '0';
  text[kTraceFlagsAt + 1] = '1';
  return text;
}

std::optional<SpanContext> parse_traceparent(std::string_view text) noexcept {
  if (!std::ranges::equal(text, kTraceparentForm, fits_traceparent_form)) {
    return std::nullopt;
  }
  const SpanContext context{
      .trace_high = read_hex_digits(text.substr(kTraceIdAt, kIdDigits)),
      .trace_low = read_hex_digits(text.substr(kTraceIdAt + kIdDigits, kIdDigits)),
      .span = read_hex_digits(text.substr(kSpanIdAt, kIdDigits))};
  const bool is_sampled = (read_hex_digits(text.substr(kTraceFlagsAt)) & kSampledFlag) != 0;
  if (!is_sampled || (context.trace_high | context.trace_low) == 0 || context.span == 0) {
    return std::nullopt;
  }
  return context;
}

}  // namespace kvferry::observe
