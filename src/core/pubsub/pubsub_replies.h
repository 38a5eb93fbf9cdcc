// Builds the replies to PUBSUB from subscription counts.
//
// Source:    redis-server 7.0.
// Threads:   Any thread may call these functions. The caller holds the lock of shared counts.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/pubsub/subscription_counts.h"

namespace kvferry::pubsub {

/// The position of the pattern in "PUBSUB CHANNELS <pattern>".
inline constexpr std::size_t kPatternIndex = 2;

/// Returns whether a PUBSUB subcommand is about channels, patterns or shard channels.
call::ChannelKind channel_kind_of(const redis::Command& command);

/// Returns the names that have subscribers and match `pattern`, or all of them if it is null. The
/// views are valid until `counts` changes.
std::vector<std::string_view> subscribed_names(const SubscriptionCounts& counts,
                                               call::ChannelKind kind, const std::string* pattern);
/// Writes `names` as an array of bulk strings.
void write_names(const std::vector<std::string_view>& names, resp::ReplyWriter& reply);

/// Checks the arguments of PUBSUB beyond the arity in the command table. Returns the error text, or
/// an empty string.
std::string pubsub_error(std::span<const std::string_view> args);

/// Answers a PUBSUB that has passed pubsub_error(). `counts` must include every subscriber.
void write_pubsub_reply(const SubscriptionCounts& counts, const redis::Command& command,
                        std::span<const std::string_view> args, resp::ReplyWriter& reply);

}  // namespace kvferry::pubsub
