// Outcome: what has become of a request that the ring was asked to run.
//
// Threads: plain values.
#pragma once

#include <cstdint>

namespace kvferry::convergence {

/// The peer protocol carries these numbers.
enum class Outcome : std::uint8_t {
  NotExecuted,  // Nothing has changed, so the request may run again.
  Unknown,      // It takes effect wholly or not at all, now or later, and at most once.
  Done,         // It has a reply, which may be an error of the store.
};

}  // namespace kvferry::convergence
