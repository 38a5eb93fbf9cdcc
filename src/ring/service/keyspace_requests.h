// The Redis requests that concern a whole database, or that name one which the ring lacks.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/protocol/redis_commands/request.h"
#include "ring/model/key_query.h"

namespace kvferry::convergence {

struct Routing;

/// Returns the error for a request in `database`, or "" if the ring has that database.
std::string_view database_refusal(const DatabaseLimits& limits, std::uint32_t database);
/// The same for a client's request. While the node does not know the databases yet, the error is
/// one that client libraries retry.
std::string_view database_refusal(const Routing& routing, std::uint32_t database);

/// Translates the scans, KEYS, DBSIZE, RANDOMKEY and FLUSHDB. Returns nothing for other commands,
/// and for a wrong cursor or number of arguments. The stores check the options of a scan.
std::optional<KeyQuery> key_query_of(const redis::Request& request);

}  // namespace kvferry::convergence
