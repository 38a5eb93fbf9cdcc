// Reads a file into memory. The file may be a pipe, such as /dev/stdin or `<(command)`.
//
// A pipe gives its content only once, but a configuration is read at every reload. The process
// therefore remembers what each pipe has delivered. A later read returns what a writer has put into
// the pipe since then, or else the remembered content, and never waits for a writer to appear.
//
// Threads: any thread. Reading blocks, so a worker must not call it.
#pragma once

#include <cstddef>
#include <string>

#include "core/base/clock.h"
#include "core/base/result.h"

namespace kvferry::base {

/// A writer that has opened a pipe again may be silent for this long. The first read has no limit.
inline constexpr Millis kPipeRefillWait{1000};

/// Errors: the file cannot be read, or has more than `bytes_max` bytes. The error names the file
/// and never quotes its content.
Result<std::string> read_whole_file(const std::string& path, std::size_t bytes_max);

}  // namespace kvferry::base
