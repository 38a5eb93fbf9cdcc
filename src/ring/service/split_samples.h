// SplitSamples remembers recent requests that work only while their keys are in one range, so that
// the ring can refuse a change of members that would make them fail. A sample is a pair of ring
// positions, and has no key name. Keys that share a hash tag can never be split, and leave no
// sample.
//
// Threads: Any thread may call any function.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/clock.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

/// A request counts as in use for this long.
inline constexpr base::Seconds kSplitSampleLifetime = std::chrono::hours(1);
/// Each pair of positions has one of this many slots, in which it replaces an older pair.
inline constexpr std::size_t kSplitSamplesMax = 256;
/// Only this many keys of a request are sampled.
inline constexpr std::size_t kSampledKeysMax = 32;

struct SplitSample {
  enum class Kind : std::uint8_t {
    Transaction,
    Script,
    Blocking,
    MultiKey,
    /// The request reads keys that it does not name, and so needs a ring with only one range.
    AllKeys,
  };

  Kind kind = Kind::Transaction;
  std::uint64_t first_place = 0;
  std::uint64_t second_place = 0;
  std::uint32_t age_seconds = 0;

  static auto fields(auto& self) {
    return std::tie(self.kind, self.first_place, self.second_place, self.age_seconds);
  }
};

class SplitSamples {
 public:
  /// Notes a request whose `keys` must all be in one range of `ring`. The keys may have a database
  /// prefix. The function allocates nothing, and locks at most once a second for each slot.
  void note(SplitSample::Kind kind, const ring::Ring& ring, std::span<const std::string_view> keys,
            base::SteadyTime now);
  void note_all_keys(base::SteadyTime now) { put({.kind = SplitSample::Kind::AllKeys}, now); }
  std::vector<SplitSample> recent(base::SteadyTime now) const;

 private:
  void put(const SplitSample& sample, base::SteadyTime now);

  mutable std::mutex mutex_;
  std::array<SplitSample, kSplitSamplesMax> samples_{};
  /// When each slot was written, in seconds of the steady clock plus 1. An empty slot has 0.
  std::array<std::atomic<std::int64_t>, kSplitSamplesMax> written_at_{};
};

/// Whether two keys of one range in `present` can have different ranges in `next`.
bool splits_a_range(const ring::Ring& present, const ring::Ring& next);

/// Describes the kinds of request among `samples` that would fail in `next`, for an operator. The
/// result is empty if none would.
std::string describe_split_requests(std::span<const SplitSample> samples, const ring::Ring& present,
                                    const ring::Ring& next);

}  // namespace kvferry::convergence
