// Finds the request lines that must not be sent to a server on a shared connection.
//
// A server that refuses a storage line can read the value behind it as commands, and a server that
// stops reading a line early can leave a request unanswered. In both cases later replies reach the
// wrong clients, so every path to a server applies this check to the line in its final form.
//
// Threads: pure functions.
#pragma once

#include <string_view>

#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

/// Returns the CLIENT_ERROR line to answer `request` with, or nothing if it is safe to send.
std::string_view find_line_error(const Request& request) noexcept;

}  // namespace kvferry::memcache
