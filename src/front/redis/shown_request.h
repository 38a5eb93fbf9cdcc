// ShownRequest: a request of a Redis client as logs and MONITOR show it, without its secrets.
//
// Source:    redis-server 7.0: what MONITOR and SLOWLOG show of AUTH, HELLO, ACL SETUSER, CONFIG
// SET and MIGRATE.
// Lifetime:  views the arguments.
// Threads:   pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace kvferry::front {

inline constexpr std::string_view kRedacted = "(redacted)";

class ShownRequest {
 public:
  explicit ShownRequest(std::span<const std::string_view> args) noexcept;

  std::size_t size() const noexcept { return args_.size(); }
  /// The argument at `index`, or kRedacted.
  std::string_view operator[](std::size_t index) const noexcept {
    return is_secret(index) ? kRedacted : args_[index];
  }

 private:
  bool is_secret(std::size_t index) const noexcept;

  std::span<const std::string_view> args_;
  // These are secret ...
  std::size_t secret_begin_ = 0;
  std::size_t secret_end_ = 0;
  std::size_t settings_begin_ = 0;  // ... and values of secret settings from here on; 0: none.
};

/// Appends `bytes` in double quotes: quotes and backslashes get a backslash, line ends and their
/// like are \n \r \t \a \b, everything else that is no printable ASCII is \x and two digits.
void append_quoted(std::string_view bytes, std::string& out);

/// Longer arguments are cut in lines of MONITOR, ...
inline constexpr std::size_t kMonitorWordBytesMax = std::size_t{16} * 1024;
/// ... and what is behind so many bytes is left out.
inline constexpr std::size_t kMonitorLineBytesMax = std::size_t{64} * 1024;

/// The line of MONITOR about a request to `database` by the client at `address`, its end included.
std::string monitor_line(base::WallTime now, std::uint32_t database, std::string_view address,
                         const ShownRequest& request);

}  // namespace kvferry::front
