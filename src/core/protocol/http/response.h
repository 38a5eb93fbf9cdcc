// Response is an HTTP response of the admin server, and compose_response() serialises it.
//
// Source:    RFC 9112 section 6. Every response states its length.
// Threads:   The functions are pure.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvferry::http {

struct Response {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body = {};
  /// Further headers. They are not escaped, so they must not contain line ends.
  std::vector<std::pair<std::string, std::string>> fields = {};
  /// If this is set, the response is not known yet. The server calls the function from time to
  /// time, until it has filled in its argument and returned true.
  std::function<bool(Response&)> complete = {};
};

/// The properties of the request that affect how its response is sent.
struct ResponseFraming {
  bool keep_alive = true;
  bool is_http10 = false;
  bool is_head = false;  // Answers HEAD: the head alone, with the length that the body would have.
};

/// Returns the reason phrase, such as "OK", or "Unknown" for a code that kvferry never sends.
std::string_view reason_of(int status) noexcept;

/// Appends the bytes of `response`.
/// It does not call `response.complete`.
/// The status must be from 200 to 599.
void compose_response(std::string& out, const Response& response, const ResponseFraming& framing);

/// The interim response to "Expect: 100-continue".
inline constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

}  // namespace kvferry::http
