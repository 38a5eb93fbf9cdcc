// Chooses the ProtocolClient of a session.
//
// Threads: These functions run on the session's worker.
#pragma once

#include <memory>
#include <string_view>

#include "proxy/front/protocol_client.h"

namespace kvferry::front {

/// Returns the client for a connection whose input begins with `bytes`. Returns null, and stops the
/// session's input, if the listener does not serve that protocol.
std::unique_ptr<ProtocolClient> choose_client(SessionPort& session, std::string_view bytes);
/// Returns a client of `protocol`, or null if that is ClientProtocol::Unknown.
std::unique_ptr<ProtocolClient> make_client(SessionPort& session,
                                            takeover::ClientProtocol protocol);

}  // namespace kvferry::front
