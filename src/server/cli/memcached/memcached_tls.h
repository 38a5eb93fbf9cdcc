// This header parses memcached's TLS suboptions, `-o ssl_*`.
//
// Threads: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/cli/memcached/memcached_options.h"

namespace kvferry::cli {

/// Stores `value` of the suboption `name`, which begins with "ssl_" or "no_ssl_", in `options`.
/// Returns a description of the valid values if it is invalid, and otherwise an empty text.
std::string_view take_tls_suboption(std::string_view name, std::string_view value,
                                    MemcachedOptions& options);

}  // namespace kvferry::cli
