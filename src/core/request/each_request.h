// for_each_request() visits a Redis command, or each command of a transaction.
//
// Lifetime:  Each request is valid only during the call of `use`.
#pragma once

#include "core/protocol/redis_commands/block_requests.h"
#include "core/request/redis_command_or_block.h"

namespace kvferry::request {

/// Stops and returns false if `use` does.
template <typename Use>
bool for_each_request(const RedisCommandOrBlock& ask, Use use) {
  return ask.request != nullptr ? use(*ask.request) : redis::for_each_request(*ask.block, use);
}

}  // namespace kvferry::request
