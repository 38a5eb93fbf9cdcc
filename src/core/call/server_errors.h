// Tells the error replies that report the state of a server from those that the request has caused.
// After the former, the request has not run, and another server or a later attempt may succeed.
//
// Threads: These are pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace kvferry::call {

/// Scripts and modules invent their own error codes, so every other error counts as the request's.
inline constexpr auto kRedisServerErrors = std::to_array<std::string_view>(
    {"ASK ", "BUSY ", "CLUSTERDOWN ", "DENIED ", "LOADING ", "MASTERDOWN ", "MISCONF ", "MOVED ",
     "NOAUTH ", "NOREPLICAS ", "OOM ", "READONLY ", "REDIRECT ", "TRYAGAIN ", "WRONGPASS ",
     "ERR max number of clients",
     // twemproxy and Dynomite report the failures of their own backends in these words.
     "ERR Connection ", "ERR Dynomite: ", "ERR Peer: ", "ERR Storage: "});

/// `reply` is an error in either protocol.
inline bool is_server_state_error(std::string_view reply) {
  if (!reply.starts_with('-') && !reply.starts_with('!')) {
    return reply.starts_with("SERVER_ERROR")
               ? !reply.starts_with("SERVER_ERROR object too large")
               : reply.starts_with("CLIENT_ERROR unauthenticated") ||
                     reply.starts_with("ERROR Too many open connections");
  }
  constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";
  // A simple error has its text after the type byte, and a blob error on its second line.
  reply.remove_prefix(reply.starts_with('!') ? reply.find('\n') + 1 : 1);
  if (reply.starts_with(kAborted)) {
    reply.remove_prefix(kAborted.size());
  }
  return std::ranges::any_of(kRedisServerErrors,
                             [reply](std::string_view code) { return reply.starts_with(code); });
}

}  // namespace kvferry::call
