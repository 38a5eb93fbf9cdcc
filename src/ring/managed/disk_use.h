// How much of its volume a managed server uses, and when an operator must be warned.
//
// A rewrite needs room for a new append-only file beside the old one. If it fails, the old file can
// only grow, and the server exits when the volume is full. All nodes receive the same writes, so
// that happens to all of them at once.
//
// Threads: any thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <string>

namespace kvferry::ring {

struct DiskUse {
  std::uint64_t used_bytes = 0;
  std::uint64_t limit_bytes =
      0;  // What the files have, plus the volume's free space; 0 if unknown.
};

DiskUse measure_disk_use(const std::string& directory);

/// Returns the problem and its remedy, or an empty text. `peak_bytes` is the size that the files
/// will reach during the next rewrite.
std::string disk_warning(const DiskUse& disk, std::uint64_t peak_bytes, bool has_failed_rewrite);

}  // namespace kvferry::ring
