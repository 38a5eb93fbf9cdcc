// The version of the program.
#pragma once

#include <string_view>

namespace kvferry::stats {

/// The value of project(VERSION) in CMakeLists.txt.
inline constexpr std::string_view kVersion = KVFERRY_VERSION;

/// The reply to `version`. Client libraries choose their commands by its first three numbers, so it
/// begins with the memcached release whose behaviour kvferry provides.
inline constexpr std::string_view kProtocolVersion = "1.6.45-kvferry-" KVFERRY_VERSION;

}  // namespace kvferry::stats
