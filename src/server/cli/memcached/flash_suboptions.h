// memcached's options for its flash tier, extstore: `-o ext_*`.
//
// Threads: pure.
#pragma once

#include <string>
#include <string_view>

#include "server/cli/memcached/memcached_options.h"

namespace kvferry::cli {

/// Stores `value` of the suboption `name`, which begins with "ext_", in `options`. Returns a
/// description of the valid values if it is invalid, and otherwise an empty text.
std::string take_flash_suboption(std::string_view name, std::string_view value,
                                 MemcachedOptions& options);

}  // namespace kvferry::cli
