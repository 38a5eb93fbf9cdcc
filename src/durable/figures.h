// Figures: the state and the counters of a durable database at one moment.
#pragma once

#include <cstdint>

#include "local/store_command_stats.h"

namespace kvferry::durable {

struct Figures {
  bool is_writable = false;
  std::uint64_t items = 0;
  std::uint64_t expiring_items = 0;
  std::uint64_t item_bytes = 0;  // Keys and values, before compression.
  std::uint64_t disk_bytes = 0;  // The files of the directory, without its backups.
  std::uint64_t memory_limit_bytes = 0;

  // These count from the start of the process.
  std::uint64_t stored_items = 0;
  std::uint64_t expired_items = 0;
  std::uint64_t commits = 0;
  std::uint64_t committed_bytes = 0;
  std::uint64_t fsyncs = 0;
  std::uint64_t fsync_micros = 0;  // Includes the writes that the fsyncs belong to.
  std::uint64_t write_errors = 0;
  std::uint64_t read_errors = 0;
  std::uint64_t refused_jobs = 0;
  local::StoreCommandTotals commands{};
};

}  // namespace kvferry::durable
