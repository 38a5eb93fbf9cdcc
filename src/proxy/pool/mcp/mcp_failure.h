// McpFailure lists why a connection to a script's backend can fail, with the names that memcached's
// built-in proxy uses.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/failure.h"

namespace kvferry::pool {

enum class McpFailure : std::uint8_t {
  Timeout,          // No data arrived while replies were due.
  Disconnected,     // The server closed the connection.
  ClosedSock,       // Data arrived although no reply was due.
  Connecting,       // The connection attempt failed.
  ConnTimeout,      // The connection attempt timed out.
  ReadValidate,     // The reply to `version` was missing or malformed.
  BadValidate,      // The reply to `version` was not a VERSION line.
  Writing,          // A system call failed.
  Reading,          // A system call failed.
  Parsing,          // A reply was malformed.
  UnhandledReply,   // A reply was of a kind that no routed request produces.
  MissingEnd,       // A reply did not contain exactly one value.
  TrailingData,     // Data followed the last reply that was due.
  InvalidProtocol,  // The server did not understand a request.
  OutOfMemory,      // There was no memory to buffer the reply.
};
inline constexpr std::size_t kMcpFailures = static_cast<std::size_t>(McpFailure::OutOfMemory) + 1;

/// Returns the failure's name for the log.
std::string_view mcp_failure_word(McpFailure failure) noexcept;

/// Returns the kind that the calls on such a connection fail with.
call::FailureKind failure_kind_of(McpFailure failure) noexcept;

/// Whether the failure ended an established connection. Only such failures count as flapping.
constexpr bool is_flap_failure(McpFailure failure) noexcept {
  return failure == McpFailure::Timeout || failure == McpFailure::Disconnected ||
         failure == McpFailure::Writing || failure == McpFailure::Reading;
}

/// The reply to a call whose backend has failed.
inline constexpr std::string_view kMcpFailureLine = "SERVER_ERROR backend failure\r\n";

/// The log shows at most this many of the bytes that could not be parsed.
inline constexpr std::size_t kMcpUnreadBytesMax = 100;

}  // namespace kvferry::pool
