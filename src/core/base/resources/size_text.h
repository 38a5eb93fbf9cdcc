// size_text() writes a number of bytes for people.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <string>

namespace kvferry::base {

/// For example "512 B" or "1.5 MiB".
std::string size_text(std::uint64_t bytes);

}  // namespace kvferry::base
