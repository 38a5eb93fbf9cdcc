// PidFile: a file that holds the process id for as long as this object exists.
#pragma once

#include <string>

namespace kvferry::cli {

class PidFile {
 public:
  /// Writes the file, unless `path` is empty.
  explicit PidFile(std::string path);
  /// Removes the file, unless another process has written its own id there.
  ~PidFile();
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

  /// Returns why the file could not be written, or nothing.
  const std::string& problem() const { return problem_; }
  /// Keeps the destructor from removing the file, which a successor is about to write.
  void leave() { path_.clear(); }

 private:
  std::string path_;
  std::string problem_;
};

}  // namespace kvferry::cli
