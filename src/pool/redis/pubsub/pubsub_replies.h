// Answers to PUBSUB: who hears what, as a client of a plain server would be told.
//
// The servers of a pool know our own connections only. What they say is merged; then what we added
// to it ourselves is taken off, and the sessions of all workers are put in. A proxy subscribes
// on every server, so a count is the largest that a server reports, and not the sum.
//
// Source:    redis-server 7.0.
// Threads:   any; counts are read under their lock.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "pool/redis/pubsub/subscription_counts.h"
#include "protocol/redis_commands/request.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::pool {

/// What is wrong with the arguments of PUBSUB that the table of commands does not see; empty:
/// nothing.
std::string pubsub_error(std::span<const std::string_view> args);

/// Returns the function that merges the servers' replies to `request`, which is a PUBSUB.
std::function<bool(std::span<const std::string> replies, std::string& merged)> pubsub_merger(
    std::shared_ptr<SharedSubscriptionCounts> shared, const redis::Request& request);

/// Answers `command`, a PUBSUB with good arguments, where `counts` know everybody.
void write_pubsub_reply(const SubscriptionCounts& counts, const redis::Command& command,
                        std::span<const std::string_view> args, resp::ReplyWriter& reply);

}  // namespace kvferry::pool
