// How a list of servers refers to a backend that an embedding program implements.
#pragma once

#include <string_view>

namespace kvferry::config {

/// The entry `dispatcher+NAME` is read as a Unix socket with that text as its path. The module
/// `embed` replaces the path before a server uses the configuration.
inline constexpr std::string_view kDispatcherPrefix = "dispatcher+";

}  // namespace kvferry::config
