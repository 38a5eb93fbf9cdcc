// PidFile: a file that holds the process id for as long as this object exists.
#pragma once

#include <string>

namespace kvferry::cli {

class PidFile {
 public:
  /// Writes the file, unless `path` is empty. A failure to write it is ignored.
  explicit PidFile(std::string path);
  /// Removes the file.
  ~PidFile();
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

 private:
  std::string path_;
};

}  // namespace kvferry::cli
