// The files of the dashboard, which the build compiles into the program.
//
// Threads: any. The files are constant, and their views are valid until the process ends.
#pragma once

#include <span>
#include <string_view>

namespace kvferry::dashboard {

struct EmbeddedFile {
  std::string_view name;  // Such as "main.js".
  std::string_view text;
};

/// Returns the files of web/, and the charting library.
std::span<const EmbeddedFile> embedded_files() noexcept;

}  // namespace kvferry::dashboard
