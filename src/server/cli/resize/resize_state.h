// ResizeState is the file that tells a restarted resize where the keys are. The servers cannot tell
// that, because a key that has moved looks like a leftover of an earlier placement.
//
// Each step appends a line, and the last complete line counts. A running resize holds the file's
// lock.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/base/fd.h"
#include "core/base/result.h"

namespace kvferry::cli {

enum class ResizeStep : std::uint8_t {
  Checking,  // Nothing is served, and nothing is recorded.
  Waiting,   // All keys have the old placement.
  Moving,
  Moved,  // All keys have the new placement.
};

struct ResizeRecord {
  ResizeStep step = ResizeStep::Checking;
  std::string from{};  // The digests of the two placements.
  std::string to{};
  std::string intruder{};  // A client that has bypassed the move, until the operator accepts that.
};

/// Returns the record with which a resize from `from` to `to` continues after `last`, which may be
/// of the opposite direction. Returns nothing if the keys have neither of these placements.
std::optional<ResizeRecord> resume_after(const ResizeRecord& last, const std::string& from,
                                         const std::string& to);

class ResizeState {
 public:
  /// Without `creates`, a missing file counts as an empty one, and nothing may be written.
  static base::Result<ResizeState> open(const std::string& path, bool creates);

  const std::string& path() const { return path_; }
  /// Its step is Checking if the file has no record.
  const ResizeRecord& last() const { return last_; }
  /// Returns when the record is on the disk.
  base::Result<void> write(const ResizeRecord& record);
  void remove();

 private:
  std::string path_;
  base::Fd fd_;
  std::uint64_t size_bytes_ = 0;  // Up to the end of the last complete line.
  ResizeRecord last_;
};

/// `--confirm` creates this file, and a resize that has asked a question deletes it.
inline std::string confirmation_path(const std::string& state_path) {
  return state_path + ".confirm";
}

}  // namespace kvferry::cli
