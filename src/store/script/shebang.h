// Reads the optional first line of a script, such as "#!lua flags=no-writes".
//
// Source:  redis-server 7.0.
// Threads: The function is pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::script {

struct Shebang {
  enum class Writes : std::uint8_t {
    Undeclared,  // The script has no such line.
    Allowed,
    Forbidden,
  };
  Writes writes = Writes::Undeclared;
  std::string_view code{};  // The rest of the script. It keeps the line end, for the line numbers.
  std::string error{};      // If it is set, the script must not run.
};

Shebang read_shebang(std::string_view body);

}  // namespace kvferry::script
