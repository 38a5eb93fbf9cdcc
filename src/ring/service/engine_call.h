// How a call that has waited for the engine gets its answer.
//
// Threads: one worker.
#pragma once

#include <string_view>

#include "core/call/call.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

/// Answers `call` with the store's reply, or with the ring's error for `outcome`.
void answer_client(call::Call& call, Operation::Kind kind, Outcome outcome, std::string_view reply,
                   bool is_redis);

}  // namespace kvferry::convergence
