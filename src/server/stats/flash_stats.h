// The statistics and the settings of the flash tier, under the names of memcached's extstore.
// The flash tier moves the store's values from memory to a file.
//
// Threads: Any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/cache/store_stats.h"
#include "store/flash/log.h"
#include "store/local/store_command_stats.h"

namespace kvferry::stats {

/// Returns the figures that the flash tier adds to `stats`.
std::vector<local::StatLine> flash_stat_lines(const flash::Log& log,
                                              const local::StoreCommandTotals& totals,
                                              const store::StoreStats& store);
/// Appends `extstore_memory_pressure`: the percentage of the store's memory that cannot be freed by
/// moving values to flash.
void append_memory_pressure(const store::StoreStats& store, std::string& out);
/// Appends the lines of `stats extstore`.
void append_flash_pages(const flash::Log& log, std::string& out);
/// Appends the flash tier's lines of `stats settings`.
void append_flash_settings(const flash::Tuning& tuning, std::uint64_t write_buffer_bytes,
                           std::string& out);
/// Applies the command `extstore SETTING VALUE` to `tuning`. Returns false if it is invalid.
bool change_flash_tuning(std::string_view line, flash::Tuning& tuning);

}  // namespace kvferry::stats
