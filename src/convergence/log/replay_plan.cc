#include "convergence/log/replay_plan.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "convergence/log/messages.h"
#include "convergence/model/codec.h"

namespace kvferry::convergence::log {
namespace {

class ReplayPlanner {
 public:
  ReplayPlanner(std::span<const std::string> keys, std::span<const Version> versions,
                const Tuning& tuning)
      : keys_(keys), versions_(versions), tuning_(tuning), is_missing_(keys.size()) {
    KVF_CHECK(keys.size() == versions.size());
  }

  void add(const Entry& entry) {
    const std::vector<Effect> effects =
        parse_effects(entry.effects).value_or(std::vector<Effect>());
    // A key that is fetched must not get the entry's version from another of its effects, or a
    // later copy would take it for equal to the leader's.
    for (bool has_grown = true; has_grown;) {
      has_grown = false;
      for (const Effect& effect : effects) {
        has_grown = (!can_run(effect, entry) && give_up(effect, entry)) || has_grown;
      }
    }
    Entry part{.position = entry.position, .time = entry.time};
    for (const Effect& effect : effects) {
      if (can_run(effect, entry)) {
        Encoder(part.effects).put(effect);
      }
    }
    if (!part.effects.empty()) {
      plan_.entries.push_back(std::move(part));
    }
  }

  ReplayPlan finish() && { return std::move(plan_); }

 private:
  std::size_t index_of(const std::string& key) const {
    return static_cast<std::size_t>(std::ranges::lower_bound(keys_, key) - keys_.begin());
  }

  /// A key that will be fetched then contains every entry that has arrived.
  bool contains(const std::string& key, const Entry& entry) const {
    const std::size_t index = index_of(key);
    return is_missing_[index] ||
           (versions_[index] >= entry.version() && tuning_.has(Safeguard::SkipContained));
  }

  bool can_run(const Effect& effect, const Entry& entry) const {
    const auto is_ahead = [&](const std::string& key) { return contains(key, entry); };
    return std::ranges::none_of(effect.written, is_ahead) &&
           std::ranges::none_of(effect.read, is_ahead);
  }

  /// Returns whether that has made another key missing.
  bool give_up(const Effect& effect, const Entry& entry) {
    const std::size_t before = plan_.missing.size();
    for (const std::string& key : effect.written) {
      if (!contains(key, entry) && tuning_.has(Safeguard::FetchPartlyContained)) {
        is_missing_[index_of(key)] = true;
        plan_.missing.push_back(key);
      }
    }
    return plan_.missing.size() != before;
  }

  std::span<const std::string> keys_;
  std::span<const Version> versions_;
  const Tuning& tuning_;
  std::vector<bool> is_missing_;
  ReplayPlan plan_;
};

}  // namespace

std::optional<std::vector<std::string>> keys_of(std::span<const Entry> entries) {
  std::vector<std::string> keys;
  for (const Entry& entry : entries) {
    const std::optional<std::vector<Effect>> effects = parse_effects(entry.effects);
    if (!effects) {
      return std::nullopt;
    }
    for (const Effect& effect : *effects) {
      keys.insert(keys.end(), effect.written.begin(), effect.written.end());
      keys.insert(keys.end(), effect.read.begin(), effect.read.end());
    }
  }
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  return keys;
}

ReplayPlan plan_replay(std::span<const Entry> entries, std::span<const std::string> keys,
                       std::span<const Version> versions, const Tuning& tuning) {
  ReplayPlanner planner(keys, versions, tuning);
  for (const Entry& entry : entries) {
    planner.add(entry);
  }
  return std::move(planner).finish();
}

}  // namespace kvferry::convergence::log
