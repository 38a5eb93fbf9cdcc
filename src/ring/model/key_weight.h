// These functions convert the number of keys in a batch into a weight: the size in bytes of a
// single value that would take a store about as long to process.
//
// Each key costs a lookup and a version update, however short it is. The functions of timeouts.h
// extend timeouts according to a size in bytes, so their callers add this weight to the size of a
// batch.
//
// Threads: The functions have no shared state, so any thread may call them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "core/base/arrivals.h"
#include "ring/model/batch.h"
#include "ring/model/compound.h"
#include "ring/model/timeouts.h"

namespace kvferry::convergence {

/// A batch with fewer keys than this gets no extra time for its keys (its weight is 0). A batch of
/// ordinary requests therefore never extends a timeout, and so never delays a failover.
inline constexpr std::size_t kWeighedKeysMin = 2'048;
inline constexpr std::size_t kKeyWeightBytes = 1'024;
/// A batch of 16,384 keys counts as this many bytes of work. Before a node starts a batch of at
/// least that size, it waits until it has sent its peers the notice that it will be busy. A smaller
/// batch starts at once, because that wait would be a large part of its run time.
inline constexpr std::size_t kHeavyWeightBytes = 16'384 * kKeyWeightBytes;

/// Returns the size in bytes by which a batch of `keys` keys extends timeouts. That is 0 below
/// kWeighedKeysMin keys. Otherwise it is 1 KiB per key, and at least kLargeMessageBytes, the size
/// from which a node asks its peers to extend their timeouts.
constexpr std::size_t weight_of_keys(std::size_t keys) noexcept {
  return keys < kWeighedKeysMin ? 0 : std::max(keys * kKeyWeightBytes, base::kLargeMessageBytes);
}

/// Returns how much longer than its usual timeout a store may take for keys of that weight.
constexpr base::Millis wide_work_time(std::size_t weight) noexcept {
  return transfer_time(weight) + (weight >= kHeavyWeightBytes ? kSlowWorkTimeMax : base::Millis(0));
}

/// Whether the encoded requests or effects are long enough to contain kWeighedKeysMin keys. If not,
/// the caller need not decode them to count their keys.
constexpr bool may_have_weight(std::string_view encoded) noexcept {
  constexpr std::size_t kEncodedKeyBytesMin = 8;
  return encoded.size() >= kWeighedKeysMin * kEncodedKeyBytesMin;
}

inline std::size_t weight_of_requests(std::string_view requests) {
  if (!may_have_weight(requests)) [[likely]] {
    return 0;
  }
  std::size_t keys = 0;
  LogRequest request;
  for_each_in(requests, request, [&] {
    Transaction transaction;
    if (request.kind == LogRequest::Kind::Transaction && decode(request.command, transaction)) {
      LogRequest part;
      for_each_in(transaction.parts, part, [&] { keys += part.keys.size(); });
    } else {
      keys += request.keys.size();
    }
  });
  return weight_of_keys(keys);
}

inline std::size_t weight_of_effects(std::string_view effects) {
  if (!may_have_weight(effects)) [[likely]] {
    return 0;
  }
  std::size_t keys = 0;
  Effect effect;
  for_each_in(effects, effect, [&] { keys += effect.keys.size(); });
  return weight_of_keys(keys);
}

}  // namespace kvferry::convergence
