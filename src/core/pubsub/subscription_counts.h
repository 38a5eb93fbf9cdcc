// SubscriptionCounts counts the subscribers of each channel and pattern over all workers. It serves
// PUBSUB, and the reply of the embedded store to PUBLISH.
//
// Threads:   It is not thread-safe; workers share it through SharedSubscriptionCounts. A pool
//            changes it when clients subscribe or unsubscribe, and never reads it for a message.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "core/call/subscriptions.h"

namespace kvferry::pubsub {

/// Workers whose index is at least kWorkerBits - 1 share the last bit of Row::workers. That bit
/// stays set until the channel has no subscribers.
inline constexpr std::size_t kWorkerBits = 64;

class SubscriptionCounts {
 public:
  using Kind = call::ChannelKind;
  struct Row {
    std::uint32_t sessions = 0;
    std::uint32_t taps = 0;  // The proxy's own connections that each backend counts as subscribers.
    std::uint64_t workers = 0;  // A bit for each worker that has some of the sessions.
  };

  /// Records that a client on `worker` has subscribed to `name`.
  void join(Kind kind, std::string_view name, std::size_t worker = 0);
  /// Reverses join(). `is_last` means that `worker` has no other subscriber of `name`.
  void leave(Kind kind, std::string_view name, bool is_last, std::size_t worker = 0);
  /// Records that one more hub has subscribed to `name` on the backends.
  /// A hub subscribes there on behalf of clients of one worker.
  void tap(Kind kind, std::string_view name);
  /// Reverses tap().
  /// Like leave(), it aborts the process if there is nothing to reverse.
  void untap(Kind kind, std::string_view name);

  /// Returns a row of zeros for an unknown name.
  Row find(Kind kind, std::string_view name) const;
  /// Returns the number of names that have at least one subscribed client.
  std::size_t heard(Kind kind) const noexcept { return heard_[static_cast<std::size_t>(kind)]; }
  /// Calls `use(name, row)` for each name.
  /// `use` must not change the counts.
  template <typename Use>
  void for_each(Kind kind, Use use) const {
    for (const auto& [name, row] : of(kind)) {
      use(std::string_view(name), row);
    }
  }

  static std::uint64_t bit_of(std::size_t worker) noexcept {
    return std::uint64_t{1} << (worker < kWorkerBits ? worker : kWorkerBits - 1);
  }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view name) const noexcept {
      return std::hash<std::string_view>()(name);
    }
  };
  using Rows = std::unordered_map<std::string, Row, Hash, std::equal_to<>>;

  const Rows& of(Kind kind) const { return rows_[static_cast<std::size_t>(kind)]; }
  Rows& of(Kind kind) { return rows_[static_cast<std::size_t>(kind)]; }
  Row& row(Kind kind, std::string_view name);
  void sweep(Kind kind, std::string_view name);

  std::array<Rows, call::kChannelKinds> rows_;
  std::array<std::size_t, call::kChannelKinds> heard_{};
};

/// The counts of one pool, which its workers share.
struct SharedSubscriptionCounts {
  std::mutex mutex;
  SubscriptionCounts counts;  // Under the mutex.
};

}  // namespace kvferry::pubsub
