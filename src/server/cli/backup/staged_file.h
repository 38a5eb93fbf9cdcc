// StagedFile: a new file with mode 0600, which replaces its path only when it is published.
//
// It has no name until then, so a process that is killed leaves nothing behind. On a file system
// without O_TMPFILE it is named PATH.partial-NUMBER, and only the destructor removes that.
//
// Threads: one.
#pragma once

#include <cstdio>
#include <memory>
#include <string>

#include "core/base/result.h"

namespace kvferry::cli {

struct FileCloser {
  void operator()(std::FILE* file) const noexcept;
};
using FilePtr = std::unique_ptr<std::FILE, FileCloser>;

class StagedFile {
 public:
  explicit StagedFile(std::string path);
  StagedFile(const StagedFile&) = delete;
  StagedFile& operator=(const StagedFile&) = delete;
  ~StagedFile();

  /// Creates the file for writing and reading. It fails if the path is anything but a regular file.
  base::Result<std::FILE*> open();
  /// Makes the content, which must have been flushed, durable under the path.
  base::Result<void> publish();

 private:
  std::string path_;
  std::string partial_path_;
  FilePtr file_;
  bool has_partial_name_ = false;
};

}  // namespace kvferry::cli
