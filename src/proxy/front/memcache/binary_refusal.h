// Composes the reply to a client that uses memcached's binary protocol where it is not served: on
// listeners with Lua hooks, and with -B ascii.
//
// Such a client can report a binary "unknown command", but would wait forever without a reply.
//
// Source:  memcached binary protocol, "Response header"; status 0x0081.
// Threads: It is a pure function.
#pragma once

#include <string>
#include <string_view>

namespace kvferry::front {

/// Returns the response to the request at the front of `bytes`. The request may be incomplete;
/// missing bytes of its opcode and opaque count as zero.
std::string compose_binary_refusal(std::string_view bytes);

}  // namespace kvferry::front
