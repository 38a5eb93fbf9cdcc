// Transfers: the large values that this node is copying from its peers, and the keys that it
// cannot copy at present.
//
// A transfer lasts from the first staged piece until the value is installed or discarded.
//
// Threads: one.
// Lifetime: NodeRuntime owns it. A returned pointer is valid until that transfer ends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct Transfer {
  std::string key{};
  NodeId source = 0;
  std::uint64_t value_bytes = 0;  // These two are as in PieceFacts.
  std::uint16_t per_mille = 0;
  bool is_awaited = false;  // A log or a request needs the key, so `repair_rate` does not apply.
};

class Transfers {
 public:
  /// Further obstacles are not remembered.
  static constexpr std::size_t kObstaclesMax = 64;
  /// An obstacle is forgotten if no attempt meets it again this long after its pause.
  static constexpr base::Millis kObstacleLifetime{15'000};
  static constexpr base::Millis kPauseMin{1'000};
  static constexpr base::Millis kPauseMax{64'000};

  /// `id` is that of the pieces.
  Transfer& begin(std::uint64_t id, Transfer transfer) {
    return running_[id] = std::move(transfer);
  }
  void end(std::uint64_t id) { running_.erase(id); }
  Transfer* find(std::string_view key);
  const std::map<std::uint64_t, Transfer>& all() const noexcept { return running_; }

  /// Notes that a store has refused to begin a copy. `text` is a sentence with the remedy.
  void note_refusal(const std::string& key, std::string text, base::SteadyTime now);
  /// Notes that a copy has failed. It may have cost its source a snapshot, so the next one has to
  /// pause, twice as long each time.
  void note_failure(const std::string& key, std::string text, base::SteadyTime now);
  /// A transfer is under way, so the refusal has ended. It may still fail as the last one did.
  void on_accepted(std::string_view key);
  void on_written(std::string_view key) {
    if (!obstacles_.empty()) [[unlikely]] {
      forget(key);
    }
  }
  bool is_paused(std::string_view key, base::SteadyTime now) const;
  /// Returns the text of one obstacle, or "".
  std::string_view obstacle() const;
  void tick(base::SteadyTime now);

 private:
  struct KeyObstacle {
    std::string text{};
    base::Millis pause{0};
    base::SteadyTime paused_until{};
  };

  void forget(std::string_view key);

  std::map<std::uint64_t, Transfer> running_;
  std::map<std::string, KeyObstacle, std::less<>> obstacles_;
};

}  // namespace kvferry::convergence
