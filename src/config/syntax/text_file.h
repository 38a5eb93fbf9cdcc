// Replaces a small file atomically. core/base/text_file.h reads such files.
//
// Threads: control thread.
#pragma once

#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::config {

/// Replaces the file at `path` with `text`, and keeps its permissions. A new file is accessible
/// only to its owner. After an error or a crash, the old file is unchanged.
base::Result<void> write_text_file(const std::string& path, std::string_view text);

}  // namespace kvferry::config
