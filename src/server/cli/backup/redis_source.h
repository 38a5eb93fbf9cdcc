// Copies the keys and function libraries of a running Redis or Valkey server to a backup file.
//
// It only reads, with SCAN, so each key is copied as it is at some moment of the copy.
//
// Threads: one.
#pragma once

#include "server/cli/backup/backup_file.h"
#include "server/cli/redis_connection.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

/// Finishes the file if it succeeds.
base::Result<void> copy_redis(const RedisUrl& url, BackupWriter& writer, ProgressLine& line);

}  // namespace kvferry::cli
