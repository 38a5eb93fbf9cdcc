// One line of a reply to memcached's `stats`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::stats {

/// Appends `STAT name value` and a line end.
inline void stat_line(std::string& out, std::string_view name, std::string_view value) {
  out.append("STAT ").append(name).append(" ").append(value).append("\r\n");
}
inline void stat_line(std::string& out, std::string_view name, std::uint64_t value) {
  stat_line(out, name, std::to_string(value));
}

}  // namespace kvferry::stats
