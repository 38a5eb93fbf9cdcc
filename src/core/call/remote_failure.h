// Decodes the failure that another kvferry process reports when it is the backend or a ring peer.
//
// Within one process a failure travels as call::Failure. Between processes only the error reply
// carries it, in the form `CODE kvferry: message`. The code and the marker are a wire format; the
// message is free text. The refusal of a subscription travels as such a reply too.
#pragma once

#include <string_view>

#include "core/call/failure.h"

namespace kvferry::call {

/// Returns the failure that the error `reply` reports, or none if kvferry did not write the reply.
/// The request is always taken to have possibly run.
Failure remote_failure_of(std::string_view reply) noexcept;

}  // namespace kvferry::call
