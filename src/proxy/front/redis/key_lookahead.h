// KeyLookahead reports the keys of a client's pipeline in batches, just before their requests run,
// so that the embedded store can load the items of a whole batch into the CPU cache at once.
//
// Threads: It is used on the worker that owns the connection.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/base/delegate.h"
#include "core/protocol/resp/pipeline_keys.h"

namespace kvferry::front {

using KeyPrefetch = base::Delegate<void(std::span<const std::string_view>)>;

class KeyLookahead {
 public:
  static constexpr std::size_t kBatchRequestsMax = 32;

  /// Call this before each request runs. `input` starts with that request, of `request_bytes`.
  /// `prefetch` runs within this call, if at all, and its keys point into `input`.
  void on_request(std::string_view input, std::size_t request_bytes, KeyPrefetch prefetch) {
    if (reported_ahead_ != 0) {
      --reported_ahead_;
    } else if (input.size() > request_bytes) {
      report_batch(input, prefetch);
    }
  }

 private:
  void report_batch(std::string_view input, KeyPrefetch prefetch) {
    std::array<std::string_view, kBatchRequestsMax> keys;
    const std::size_t count = resp::peek_pipeline_keys(input, keys);
    if (count > 1) {  // A single lookup has nothing to overlap with.
      prefetch(std::span(keys).first(count));
      reported_ahead_ = static_cast<std::uint8_t>(count - 1);
    }
  }

  std::uint8_t reported_ahead_ = 0;  // The keys of so many coming requests have been reported.
};

}  // namespace kvferry::front
