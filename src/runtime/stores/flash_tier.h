// Opens the flash log that a configuration describes.
//
// Threads: The control thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "config/model.h"
#include "flash/log.h"

namespace kvferry::runtime {

/// Returns a paused log, or null if `model` has no flash tier. The log reports to `log`.
base::Result<std::unique_ptr<flash::Log>> open_flash_tier(
    const config::Model& model, base::Log& log, const std::function<bool()>& is_interrupted);

/// Returns the file that the key `path` selects, which may name a directory for it.
std::string flash_file_path(const std::string& path);

/// Returns the settings that a reload may change.
flash::Tuning flash_tuning_of(const config::FlashOptions& options);

}  // namespace kvferry::runtime
