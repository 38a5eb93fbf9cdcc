// ShownRequest presents a Redis request for logs and MONITOR, with its secrets redacted.
//
// Source:    redis-server 7.0, for AUTH, HELLO, ACL SETUSER, CONFIG SET and MIGRATE.
// Lifetime:  The arguments must outlive it.
// Threads:   It has no shared state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"

namespace kvferry::front {

inline constexpr std::string_view kRedacted = "(redacted)";

class ShownRequest {
 public:
  explicit ShownRequest(std::span<const std::string_view> args) noexcept;

  std::size_t size() const noexcept { return args_.size(); }
  /// Returns the argument at `index`, or kRedacted.
  /// `index` must be below size().
  std::string_view operator[](std::size_t index) const noexcept {
    return is_secret(index) ? kRedacted : args_[index];
  }

 private:
  bool is_secret(std::size_t index) const noexcept;

  std::span<const std::string_view> args_;
  // The arguments in this range are secret.
  std::size_t secret_begin_ = 0;
  std::size_t secret_end_ = 0;
  std::size_t settings_begin_ = 0;  // Values of secret settings are hidden from here on, unless 0.
};

/// Appends `bytes` in double quotes. Quotes and backslashes are escaped, as are \n \r \t \a \b. Any
/// other byte that is not printable ASCII becomes \x and two digits.
void append_quoted(std::string_view bytes, std::string& out);

/// MONITOR truncates longer arguments.
inline constexpr std::size_t kMonitorWordBytesMax = std::size_t{16} * 1024;
/// MONITOR omits the rest of a line after this size.
inline constexpr std::size_t kMonitorLineBytesMax = std::size_t{64} * 1024;

/// Returns the MONITOR line, with its line end, for a request of the client at `address`.
std::string monitor_line(base::WallTime now, std::uint32_t database, std::string_view address,
                         const ShownRequest& request);

}  // namespace kvferry::front
