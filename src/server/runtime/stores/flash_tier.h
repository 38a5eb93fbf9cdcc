// Opens the flash log that a configuration describes.
// The flash log holds the values that the store moves out of memory, as memcached's extstore does.
//
// Threads: The control thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "config/model.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "store/flash/log.h"

namespace kvferry::runtime {

/// Returns a paused log, or null if `model` has no flash tier. The log reports to `log`.
/// `log` must outlive the result. The call may block while another process holds the files, and
/// gives up when `is_interrupted` returns true.
base::Result<std::unique_ptr<flash::Log>> open_flash_tier(
    const config::Model& model, base::Log& log, const std::function<bool()>& is_interrupted);

/// Returns the file that the key `path` selects, which may name a directory for it.
std::string flash_file_path(const std::string& path);

/// Returns the settings that a reload may change.
flash::Tuning flash_tuning_of(const config::FlashOptions& options);

}  // namespace kvferry::runtime
