// One line of a reply to memcached's `stats`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/printable.h"

namespace kvferry::stats {

/// Appends `STAT name value` and a line end. Either part may contain a user's text.
inline void stat_line(std::string& out, std::string_view name, std::string_view value) {
  out.append("STAT ").append(base::printable(name, " ")).append(" ");
  out.append(base::printable(value)).append("\r\n");
}
inline void stat_line(std::string& out, std::string_view name, std::uint64_t value) {
  stat_line(out, name, std::to_string(value));
}

}  // namespace kvferry::stats
