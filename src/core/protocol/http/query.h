// Reads the parameters of a request's query string.
//
// Source:    RFC 3986 section 2.1 (percent-encoding). A plus sign stands for itself.
// Threads:   pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kvferry::http {

/// Decodes %XX. Returns nothing if a percent sign lacks its two hexadecimal digits.
std::optional<std::string> percent_decoded(std::string_view text);

/// Returns the decoded value of the first `name=value` in `query`. Returns nothing if there is no
/// such parameter, or if its value cannot be decoded.
std::optional<std::string> query_value(std::string_view query, std::string_view name);

}  // namespace kvferry::http
