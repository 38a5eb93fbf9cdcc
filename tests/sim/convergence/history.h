// History: the writes and reads of all clients, and the check of the promises against them.
//
// A history begins at a moment when all replicas agree. That value is a key's baseline. A later
// value consists of an origin (the baseline, an overwrite or a deletion) and of appended elements.
// Two writes are ordered if the first was acknowledged by a quorum before the second began, and
// they have a datacenter in common. A write without such an acknowledgement may take effect at any
// time until the replicas agree again, or never.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/convergence/commands.h"

namespace kvferry::convergence::sim {

/// One bit for each datacenter in which a request needs a quorum.
using Scope = unsigned;
inline constexpr Scope kEverywhere = ~0U;

class History {
 public:
  /// Moments count the events of the history.
  using Moment = std::uint64_t;
  static constexpr Moment kNever = std::numeric_limits<Moment>::max();

  enum class Effect : std::uint8_t { Set, Delete, Append };

  struct Change {
    Effect effect = Effect::Set;
    Element element = 0;  // Also identifies a deletion.
    Scope scope = 0;
    /// Acknowledged appends with the same number, other than 0, take effect in the order of issue.
    std::size_t pipeline = 0;
    Moment began = 0;
    Moment acknowledged = kNever;  // By a quorum.
    bool is_refused = false;       // The client was told that nothing has changed.
    bool bypasses_log =
        false;         // It is an overwrite, and a log in another datacenter orders the updates.
    Elements reply{};  // Of an acknowledged append.
  };

  struct Observation {
    std::string observer{};
    Elements value{};
    Scope scope = 0;
    Moment began = 0;
    Moment ended = 0;
  };

  Moment tick() noexcept { return ++now_; }
  Element new_element() noexcept { return ++last_element_; }

  /// Forgets the key's past. Replicas that differ before convergence is on give several baselines.
  void restart(const std::string& key, std::vector<Elements> baselines);
  const std::vector<Elements>& baselines(const std::string& key) const {
    return keys_.at(key).baselines;
  }
  /// Skips the key until it is restarted, because a command has an effect that Change lacks.
  void exempt(const std::string& key) { keys_[key].is_exempt = true; }
  void add(const std::string& key, const Change& change);
  /// Returns null if the key has been restarted since.
  Change* find(const std::string& key, Element element);
  void observe(const std::string& key, Observation observation);

  /// Returns the first violation, or an empty string.
  std::string check() const;

 private:
  struct KeyHistory {
    std::vector<Elements> baselines{};
    std::map<Element, Change> changes{};
    std::vector<Observation> observations{};
    bool is_exempt = false;
  };
  class Explanation;

  std::map<std::string, KeyHistory> keys_;
  Moment now_ = 0;
  Element last_element_ = 0;
};

}  // namespace kvferry::convergence::sim
