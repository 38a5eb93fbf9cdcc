// The text in which one ring node passes a trace on to another:
//
//   00-0123456789abcdef0011223344556677-8899aabbccddeeff-01
//   version, trace id, id of the parent span, flags (1: sampled)
//
// Source:  W3C Trace Context, the traceparent header, version 00.
// Threads: pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::observe {

/// Identifies a span. Neither a trace id nor a span id may be all zeros.
struct SpanContext {
  std::uint64_t trace_high = 0;
  std::uint64_t trace_low = 0;
  std::uint64_t span = 0;

  friend bool operator==(const SpanContext&, const SpanContext&) = default;
};

inline constexpr std::size_t kIdDigits = 16;  // Of 64 bits.
using Traceparent = std::array<char, 55>;

/// Writes kIdDigits lower-case hexadecimal digits to `out`, and returns their end.
char* write_id(std::uint64_t id, char* out) noexcept;

/// Marks the trace as sampled.
Traceparent compose_traceparent(const SpanContext& context) noexcept;
/// Returns nothing if `text` is malformed, has another version or is not marked as sampled.
std::optional<SpanContext> parse_traceparent(std::string_view text) noexcept;

}  // namespace kvferry::observe
