// HintDirectory: the file operations on `hint_dir`, which it locks for as long as it exists.
// Its files hold hints, which name the writes that a peer has missed. Each `name` is relative to
// the directory, and the operations block on the disk.
//
// Errors:  each text names the path and the system's reason.
// Threads: one at a time, and never a worker. The thread that writes must block SIGXFSZ.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"

namespace kvferry::convergence {

class HintDirectory {
 public:
  /// Creates the directory and its parents if they are missing. The error is InvalidInput if `path`
  /// cannot name a directory, and Refused if another node has locked it.
  static base::Result<std::unique_ptr<HintDirectory>> open(const std::string& path);

  /// Takes over `descriptor`.
  HintDirectory(std::string path, int descriptor) noexcept;
  HintDirectory(const HintDirectory&) = delete;
  HintDirectory& operator=(const HintDirectory&) = delete;
  ~HintDirectory();

  std::string path_of(const std::string& name) const { return path_ + "/" + name; }

  base::Result<void> check_writable() const;
  base::Result<std::vector<std::string>> list() const;
  /// Returns up to `bytes_max` bytes from the start of a regular file.
  base::Result<std::string> read(const std::string& name, std::size_t bytes_max) const;
  /// Appends to a file that has `size` bytes, or creates a new one if `size` is 0. After a failure
  /// it restores the file's previous state, as far as the disk allows.
  base::Result<void> append(const std::string& name, std::uint64_t size,
                            std::string_view bytes) const;
  /// Makes the content of a file durable.
  base::Result<void> sync(const std::string& name) const;
  /// Makes the names of new files durable.
  base::Result<void> sync_names() const;
  /// A file that does not exist counts as removed.
  base::Result<void> remove(const std::string& name) const;

 private:
  std::string path_;
  int descriptor_;
};

}  // namespace kvferry::convergence
