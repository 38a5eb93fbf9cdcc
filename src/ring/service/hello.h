// The greeting with which a node finds out whether a peer speaks the convergence protocol.
//
// It is an ordinary request, which C nodes and other kvferry nodes pass to their store. A node with
// `convergence: on` answers it with its protocol version instead.
#pragma once

#include <string_view>

#include "ring/model/messages.h"

namespace kvferry::convergence {

inline constexpr std::string_view kRedisHello = "*2\r\n$6\r\nEXISTS\r\n$15\r\nkvferry:hello:1\r\n";
inline constexpr std::string_view kRedisWelcome = "+1\r\n";
inline constexpr std::string_view kMemcacheHello = "delete kvferry:hello:1\r\n";
inline constexpr std::string_view kMemcacheWelcome = "1\r\n";
static_assert(kProtocolVersion == 1);

/// A frame cannot be empty, so this payload stands for the engine's empty reply.
inline constexpr std::string_view kRefusalPayload = "-";

}  // namespace kvferry::convergence
