// Credentials: who may use a listener that asks clients for a name and a password.
//
// Source:  memcached protocol.txt, "Authentication"; the file has lines of user:password.
// Threads: immutable.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace kvferry::front {

/// Longest "user password" of a client.
inline constexpr std::size_t kAuthenticationBytesMax = 1024;

class Credentials {
 public:
  /// Ignores empty lines and blanks around a line. memcached counts such blanks as part of the name
  /// or password, so that form is allowed too.
  ///
  /// Errors: InvalidInput if a line is not user:password, or if there is none. The error gives the
  /// number of the line, never its content.
  static base::Result<Credentials> parse(std::string_view text);

  /// Whether `value` ("user password") is one of them. Takes the same time wherever they differ.
  bool allow(std::string_view value) const noexcept;

 private:
  std::vector<std::string> values_;
};

}  // namespace kvferry::front
