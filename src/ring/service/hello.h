// The greeting with which a node finds out whether a peer speaks the convergence protocol.
//
// The greeting is an ordinary Redis or memcached request. Nodes that run the C implementation of
// Dynomite, and kvferry nodes with `convergence: off`, simply pass it to their store. A node with
// `convergence: on` answers the greeting with its protocol version instead.
#pragma once

#include <string_view>

#include "ring/model/messages.h"

namespace kvferry::convergence {

inline constexpr std::string_view kRedisHello = "*2\r\n$6\r\nEXISTS\r\n$15\r\nkvferry:hello:1\r\n";
inline constexpr std::string_view kRedisWelcome = "+1\r\n";
inline constexpr std::string_view kMemcacheHello = "delete kvferry:hello:1\r\n";
inline constexpr std::string_view kMemcacheWelcome = "1\r\n";
static_assert(kProtocolVersion == 1);

/// A node without convergence finds out with these writes whether a peer versions its writes. They
/// change nothing, and such a peer answers them with an error that has kVersionedRingText.
inline constexpr std::string_view kRedisPlainProbe =
    "*2\r\n$3\r\nDEL\r\n$15\r\nkvferry:plain:1\r\n";
inline constexpr std::string_view kMemcachePlainProbe = "delete kvferry:plain:1\r\n";
inline constexpr std::string_view kVersionedRingText =
    "Peer: this ring versions its writes; set convergence: on in the file of the node that was "
    "asked";

/// A frame between nodes cannot be empty. So this payload is sent in place of an empty reply, with
/// which the replication engine refuses a request.
inline constexpr std::string_view kRefusalPayload = "-";

}  // namespace kvferry::convergence
