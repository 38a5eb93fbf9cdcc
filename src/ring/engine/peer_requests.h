// Passes each kind of request from a peer to the part of the engine that serves it.
//
// Threads: one.
#pragma once

#include <memory>

#include "ring/engine/state/ports.h"

namespace kvferry::convergence {

struct Node;

/// `node` must outlive the handler, and may still be under construction.
std::unique_ptr<RequestHandler> make_request_handler(Node& node);

}  // namespace kvferry::convergence
