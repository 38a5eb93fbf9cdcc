// The errors for requests that a listener refuses. Each says what to do instead, in the terms of
// the role that the operator has configured: a proxy, a store or a ring.
//
// Threads: These are pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/store_errors.h"
#include "proxy/front/resp_options.h"

namespace kvferry::front {

/// Many libraries swallow these errors, so the log has a warning about the first of each kind.
std::string warning_about(const redis::StoreRefusal& refusal);

/// Returns the error for a command that the command table or `transactions: off` refuses.
std::string command_refusal(const redis::Command& command, const RespOptions& options);
/// Returns the error for a request of at least `request_bytes`, which exceeds gather_bytes_max.
std::string request_size_refusal(std::uint64_t request_bytes, const RespOptions& options);
/// Returns the error for a transaction that has grown beyond one of the limits in `options`.
std::string transaction_size_refusal(std::uint64_t commands, std::uint64_t bytes,
                                     const TransactionOptions& options);

}  // namespace kvferry::front
