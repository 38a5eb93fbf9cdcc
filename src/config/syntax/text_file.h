// Replaces a small file atomically. base/text_file.h reads such files.
//
// Threads: control thread.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace kvferry::config {

/// Puts a file with `text` in the place of the one at `path`, whose permissions it keeps; a new one
/// is for its owner alone. After an error, or a crash, the old file is there as it was.
base::Result<void> write_text_file(const std::string& path, std::string_view text);

}  // namespace kvferry::config
