#include "core/base/result.h"

#include <cerrno>
#include <system_error>

namespace kvferry::base {

Error Error::from_errno(std::string_view what, int error_number) {
  // generic_category().message() is thread-safe, which strerror() is not.
  const bool is_exhausted = error_number == EMFILE || error_number == ENFILE;
  return {is_exhausted ? ErrorCode::Exhausted : ErrorCode::System,
          std::string(what) + ": " + std::generic_category().message(error_number)};
}

}  // namespace kvferry::base
