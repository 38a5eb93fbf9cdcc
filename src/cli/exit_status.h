// Exit statuses that the subcommands share.
#pragma once

namespace kvferry::app {

/// The command line cannot be understood.
inline constexpr int kExitUsage = 2;

}  // namespace kvferry::app
