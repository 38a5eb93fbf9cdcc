// The rules for a call that a server has declined: whether, where and when it is sent again.
// To decline is to reply with MOVED, ASK, TRYAGAIN or a similar error instead of running the
// request.
//
// Threads: one worker. The functions do no I/O.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/clock.h"
#include "proxy/backend/options.h"
#include "proxy/pool/redis/redirects/tracked_call.h"

namespace kvferry::pool {

inline constexpr std::uint32_t kRedirectsMax = 5;
/// An older ASK is not followed; the slot's owner is asked again.
inline constexpr base::Millis kAskAgeMax{100};
/// How long a request is held in a pool that has neither `queue_timeout` nor `timeout`.
inline constexpr base::Millis kHoldWithoutTimeout{5000};

/// How long a request may be held, or wait to be resent.
base::Millis hold_time_max(const backend::PoolOptions& options);
/// How long a replaced primary may take to answer the calls that it has received.
base::Millis replaced_primary_grace(const backend::PoolOptions& options);

/// Whether the pool keeps `error` from the client, to send `tracked` again.
bool is_followed(const backend::PoolOptions& options, const TrackedCall& tracked,
                 std::string_view error);

enum class RetryVerdict : std::uint8_t {
  Resend,
  TooLarge,
  TooManyRedirects,
  AskingRefused,
  OutOfTime
};
/// Sets the way and the time of the next attempt after `tracked.error`.
/// It modifies `tracked`. Any result other than Resend is the reason to give up.
RetryVerdict plan_retry(const backend::PoolOptions& options, TrackedCall& tracked,
                        base::SteadyTime now);

}  // namespace kvferry::pool
