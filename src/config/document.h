// Generates docs/reference/configuration.md from the key tables.
//
// Threads: pure functions.
#pragma once

#include <string>

namespace kvferry::config {

/// Returns the whole page. A test compares it with the file.
std::string configuration_document();

}  // namespace kvferry::config
