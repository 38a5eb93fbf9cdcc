// RequestParser parses HTTP/1.1 requests from a byte stream. It rejects any request whose framing
// two programs could read differently.
//
// Source:    RFC 9112, and RFC 9110 section 5. It accepts only CR LF line ends and origin-form
//            targets ("/path?query"), and neither transfer codings nor line folding.
// Units:     The head is everything up to and including the empty line.
// Lifetime:  A Request points into the bytes that were passed to parse().
// Errors:    After a RequestError the caller must respond with status_of() and close.
// Threads:   Each connection needs its own parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/parsed.h"

namespace kvferry::http {

inline constexpr std::size_t kHeadBytesMax = std::size_t{8} * 1024;
inline constexpr std::size_t kBodyBytesMax = std::size_t{1} << 20;

enum class RequestError : std::uint8_t {
  BadRequestLine,
  BadField,            // A header line is malformed or has a control character.
  BadHost,             // Host is missing in HTTP/1.1, or there are two.
  BadLength,           // Content-Length is not a number, or there are two.
  HeadTooLarge,        // More than kHeadBytesMax.
  BodyTooLarge,        // Content-Length above kBodyBytesMax.
  CodingUnsupported,   // Any Transfer-Encoding.
  VersionUnsupported,  // Neither HTTP/1.0 nor HTTP/1.1.
};

/// Returns the HTTP status code for `error`.
int status_of(RequestError error) noexcept;
/// Describes `error` in a sentence without a period.
std::string_view text_of(RequestError error) noexcept;

struct Request {
  std::string_view method;  // Any token; case matters.
  std::string_view path;    // Starts with '/'; percent signs are not decoded.
  std::string_view query;   // What follows '?', without it.
  std::string_view fields;  // All header lines, each with its CR LF.
  std::string_view body;
  std::size_t size_bytes = 0;  // Head and body together.
  bool is_http10 = false;
  bool keep_alive = true;
  bool expects_continue = false;

  /// Returns the trimmed value of the first header called `name`, in any letter case.
  std::optional<std::string_view> field(std::string_view name) const noexcept;
};

class RequestParser {
 public:
  using Outcome = base::Parsed<Request, RequestError>;

  /// `bytes` must hold everything received since the end of the last request, including the bytes
  /// of earlier calls. The next request starts at the result's `size_bytes`. Bytes are searched
  /// only once, so a slow sender costs linear time.
  Outcome parse(std::string_view bytes) noexcept;

  /// True once a head with "Expect: 100-continue" is complete and its body is not.
  bool wants_continue() const noexcept { return wants_continue_; }

 private:
  std::size_t searched_bytes_ = 0;  // No end of head starts before this.
  std::size_t total_bytes_ = 0;     // Head and body together, or 0 while the head is incomplete.
  bool is_line_checked_ = false;
  bool wants_continue_ = false;
};

}  // namespace kvferry::http
