// Reads, writes, locks and replaces files. Unless a function returns a Result, it returns 0 or an
// errno value, so that each caller can word its own error.
//
// Threads: any thread that may wait for the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::base {

/// Replaces `bytes` with up to `bytes_max` bytes of the file. It has fewer only at the file's end,
/// or after an error.
int read_at(int fd, std::uint64_t offset, std::size_t bytes_max, std::string& bytes);

/// Writes all of `bytes`. After an error, the file may have a part of them. A write beyond the
/// process's file size limit fails with EFBIG, and does not raise SIGXFSZ.
int write_at(int fd, std::uint64_t offset, std::string_view bytes) noexcept;

/// Takes the file's exclusive lock without waiting. EWOULDBLOCK means that another process has it.
int try_lock(int fd) noexcept;

/// Calls fsync for the directory that holds `path`, after `path` was created or renamed. A
/// directory that does not permit or support the call counts as a success.
int sync_parent_directory(const std::string& path);

/// Replaces the file at `path` with `bytes`, and keeps its permissions. A new file is accessible
/// only to its owner. After an error or a crash, the old file is unchanged.
Result<void> replace_file(const std::string& path, std::string_view bytes);

}  // namespace kvferry::base
