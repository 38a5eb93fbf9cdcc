// The replies that describe a SentinelView.
//
// Threads: pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "core/protocol/resp/reply_writer.h"
#include "ring/node/sentinel/sentinel_view.h"

namespace kvferry::ring {

/// Clients choose their commands by this version.
inline constexpr std::string_view kSentinelVersion = "7.0.15";

/// `words` begin with SENTINEL, and have at least one more.
void answer_sentinel(std::span<const std::string_view> words, const SentinelView& view,
                     resp::ReplyWriter& reply);
std::string sentinel_info(const SentinelView& view);

}  // namespace kvferry::ring
