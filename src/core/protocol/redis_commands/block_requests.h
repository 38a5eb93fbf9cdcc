// for_each_request() parses the queued requests of a transaction again from its bytes.
//
// Lifetime:  Each request is valid only during the call of `use`.
#pragma once

#include <string_view>

#include "core/base/check.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_parser.h"

namespace kvferry::redis {

/// Calls `use` with each request of `block` in order. Stops and returns false if `use` does.
template <typename Use>
bool for_each_request(const Block& block, Use use) {
  resp::RequestParser parser({.stream_bytes_min = block.bytes.size() + 1});
  for (const QueuedCommand& queued : block.commands) {
    const std::string_view bytes = block.bytes.substr(queued.begin, queued.size_bytes);
    const auto parsed = parser.parse(bytes);
    KVF_CHECK(parsed.is_done());  // It was parsed when it was queued.
    const bool goes_on = use(Request{.command = *queued.command,
                                     .args = parsed.value().args,
                                     .arg_count = queued.arg_count,
                                     .bytes = bytes,
                                     .version = block.version,
                                     .database = block.database,
                                     .client_id = block.client_id});
    if (!goes_on) {
      return false;
    }
  }
  return true;
}

}  // namespace kvferry::redis
