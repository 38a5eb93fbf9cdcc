// SubscriptionCounts: how many sessions hear which channels, over all workers, for PUBSUB and for
// the number that PUBLISH answers with where the store is asked.
//
// Threads: one user at a time: whoever shares it has a lock. It changes when clients subscribe and
// leave; no message of a pool touches it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "call/subscriptions.h"

namespace kvferry::pool {

/// Workers from this number on share one bit in Row::workers, which is set for as long as anybody
/// hears the channel.
inline constexpr std::size_t kWorkerBits = 64;

class SubscriptionCounts {
 public:
  using Kind = call::ChannelKind;
  struct Row {
    std::uint32_t sessions = 0;
    std::uint32_t taps = 0;     // Our own connections that each server of the pool counts.
    std::uint64_t workers = 0;  // A bit for each worker that has some of the sessions.
  };

  /// A session on `worker` hears `name`.
  void join(Kind kind, std::string_view name, std::size_t worker = 0);
  /// It does not any more; `is_last`: nor does any other on that worker.
  void leave(Kind kind, std::string_view name, bool is_last, std::size_t worker = 0);
  /// One more hub has subscribed to `name` at the servers.
  void tap(Kind kind, std::string_view name);
  /// One such hub has unsubscribed.
  void untap(Kind kind, std::string_view name);

  /// Zeros when there is none.
  Row find(Kind kind, std::string_view name) const;
  /// Names that some session hears.
  std::size_t heard(Kind kind) const noexcept { return heard_[static_cast<std::size_t>(kind)]; }
  /// Calls `use(name, row)` for each.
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

}  // namespace kvferry::pool
