// PidFile: a file that holds the process id for as long as this object exists.
//
// Threads: One thread at a time may use it. Its functions block on file I/O.
#pragma once

#include <string>
#include <sys/types.h>

namespace kvferry::cli {

/// Creates the file for the user `owner` if its folder belongs to root, because that user could
/// not. An existing file keeps its content. A failure is reported when PidFile writes the file.
void reserve_pid_file(const std::string& path, uid_t owner);

class PidFile {
 public:
  /// Writes the file, unless `path` is empty.
  explicit PidFile(std::string path);
  /// Removes the file, unless another process has written its own id there. If the folder forbids
  /// that, it empties the file.
  ~PidFile();
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

  /// Returns why the file could not be written, or nothing.
  const std::string& problem() const { return problem_; }
  /// Writes the id of the successor, which a service manager looks for when this process exits.
  void hand_over(pid_t successor);

 private:
  void write_id(pid_t pid);

  std::string path_;
  std::string problem_;
};

}  // namespace kvferry::cli
