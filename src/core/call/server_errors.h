// Tells the error replies that report the state of a server from those that the request has caused.
// After the former, the request has not run, and another server or a later attempt may succeed.
//
// Threads: These are pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

namespace kvferry::call {

/// Scripts and modules invent their own error codes, so every other error counts as the request's.
inline constexpr auto kRedisServerErrors = std::to_array<std::string_view>(
    {"ASK ", "BUSY ", "CLUSTERDOWN ", "DENIED ", "LOADING ", "MASTERDOWN ", "MISCONF ", "MOVED ",
     "NOAUTH ", "NOREPLICAS ", "OOM ", "READONLY ", "REDIRECT ", "TRYAGAIN ", "WRONGPASS ",
     "ERR max number of clients",
     // twemproxy and Dynomite report the failures of their own backends in these words.
     "ERR Connection ", "ERR Dynomite: ", "ERR Peer: ", "ERR Storage: "});

/// The errors of a server that runs no command at all, in either protocol.
inline constexpr auto kClosedServerErrors = std::to_array<std::string_view>(
    {"BUSY ", "CLUSTERDOWN ", "DENIED ", "LOADING ", "MASTERDOWN ", "NOAUTH ", "WRONGPASS ",
     "ERR max number of clients", "CLIENT_ERROR unauthenticated", "ERROR Too many open connections",
     // twemproxy has not reached its backend.
     "ERR Connection refused", "SERVER_ERROR Connection refused"});

/// Returns whether the error `reply`, of either protocol, begins with one of `codes`.
inline bool has_error_code(std::string_view reply, std::span<const std::string_view> codes) {
  constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";
  // A simple error has its text after the type byte, and a blob error on its second line.
  if (reply.starts_with('-') || reply.starts_with('!')) {
    reply.remove_prefix(reply.starts_with('!') ? reply.find('\n') + 1 : 1);
  }
  if (reply.starts_with(kAborted)) {
    reply.remove_prefix(kAborted.size());
  }
  return std::ranges::any_of(codes,
                             [reply](std::string_view code) { return reply.starts_with(code); });
}

inline bool is_server_closed_error(std::string_view reply) {
  return has_error_code(reply, kClosedServerErrors);
}

/// `reply` is an error in either protocol.
inline bool is_server_state_error(std::string_view reply) {
  if (reply.starts_with('-') || reply.starts_with('!')) {
    return has_error_code(reply, kRedisServerErrors);
  }
  return reply.starts_with("SERVER_ERROR") ? !reply.starts_with("SERVER_ERROR object too large")
                                           : is_server_closed_error(reply);
}

}  // namespace kvferry::call
