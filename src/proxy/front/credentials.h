// Credentials holds the users and passwords of a memcached listener that requires authentication.
//
// Source:  memcached protocol.txt, "Authentication"; the file has lines of user:password.
// Threads: It is immutable, so any thread may read it.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"

namespace kvferry::front {

/// The longest "user password" that a client may send.
inline constexpr std::size_t kAuthenticationBytesMax = 1024;

class Credentials {
 public:
  /// Ignores empty lines and blanks around a line. memcached counts such blanks as part of the name
  /// or password, so that form is allowed too.
  ///
  /// Errors: InvalidInput if a line is not user:password, or if there is none. The error gives the
  /// number of the line, never its content.
  static base::Result<Credentials> parse(std::string_view text);

  /// Returns whether `value` ("user password") is valid. The time taken does not depend on where it
  /// differs from a valid one.
  bool allow(std::string_view value) const noexcept;

 private:
  std::vector<std::string> values_;
};

}  // namespace kvferry::front
