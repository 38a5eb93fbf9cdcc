// Translates the database numbers in a client's request into those of the backend.
//
// Database n of a client is database `db_base` + n of the backend, for n below `databases`. A
// request must not reach any other database, because that may belong to another application.
//
// Source:    redis.io, SELECT, MOVE, COPY and FLUSHALL.
// Threads:   pure functions.
#pragma once

#include <string>

#include "core/protocol/redis_commands/request.h"
#include "proxy/backend/options.h"

namespace kvferry::pool {

/// Whether `command` can reach a database other than that of its connection.
bool reaches_other_databases(const redis::Command& command) noexcept;

/// Returns the bytes to send in place of `request`, or an empty string if it can be sent as it is.
/// The backend reports a number that is out of range, so that the error also has its usual place
/// inside a transaction.
std::string translate_databases(const redis::Request& request,
                                const backend::RedisOptions& options);

}  // namespace kvferry::pool
