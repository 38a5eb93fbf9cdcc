// A script that uses chance or the clock would write something else on each child. It is therefore
// wrapped in Lua code that records its calls, and runs on the first child alone.
//
//   reply of the wrapper:  [[[words of a call, its reply], ...], the script's own reply]
//
// Threads: The functions are pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::route {

/// Returns whether `body` mentions math.random, or quotes the name of a command whose result can
/// differ between equal servers.
bool uses_chance(std::string_view body);

/// Returns `body` inside the wrapper. Its lines keep their numbers.
std::string with_recorder(std::string_view body);
bool has_recorder(std::string_view body) noexcept;

struct Recording {
  struct Call {
    std::vector<std::string_view> words;
    std::string_view reply;  // A null unless the command has redis::Trait::Nondeterministic.
  };
  std::vector<Call> calls;
  std::string_view reply;  // Empty for a null.
};

/// Returns nothing if `reply` is not that of the wrapper, such as an error of the compiler.
std::optional<Recording> read_recording(std::string_view reply);

}  // namespace kvferry::route
