// Exit statuses that the subcommands share.
#pragma once

namespace kvferry::cli {

/// The command line cannot be understood.
inline constexpr int kExitUsage = 2;

}  // namespace kvferry::cli
