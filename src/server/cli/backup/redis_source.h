// Copies the keys and function libraries of a running Redis or Valkey server to a backup file.
//
// It reads as `kvferry copy` does, so the file is no snapshot of a server that is being written.
//
// Threads: one.
#pragma once

#include "server/cli/backup/backup_file.h"
#include "server/cli/redis_url.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

/// Finishes the file if it succeeds.
base::Result<void> copy_redis(const RedisUrl& url, BackupWriter& writer, ProgressLine& line);

}  // namespace kvferry::cli
