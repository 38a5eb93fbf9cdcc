#include "tests/sim/convergence/history.h"

#include <algorithm>
#include <utility>

#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

bool precedes(const History::Change& first, const History::Change& second) {
  return first.acknowledged < second.began && (first.scope & second.scope) != 0;
}

bool is_pipelined_before(const History::Change& first, const History::Change& second) {
  return first.pipeline != 0 && first.pipeline == second.pipeline && first.began < second.began &&
         first.acknowledged != History::kNever && second.acknowledged != History::kNever;
}

std::string label_of(const History::Change& change) {
  return "write " + std::to_string(change.element);
}

}  // namespace

/// Tries to explain one observed value by the writes of its key.
class History::Explanation {
 public:
  Explanation(const KeyHistory& key, const Observation& observation)
      : key_(key), observation_(observation) {}

  std::string find_violation() {
    std::string violation = identify_elements();
    if (violation.empty()) {
      violation = identify_origin();
    }
    for (const auto& [element, change] : key_.changes) {
      const bool is_visible =
          change.acknowledged < observation_.began && (change.scope & observation_.scope) != 0;
      if (violation.empty() && is_visible && !is_lost_to_other_datacenter(change)) {
        violation = check_visible(change);
      }
    }
    return violation;
  }

 private:
  std::string identify_elements() {
    std::span<const Element> rest = observation_.value;
    for (const Elements& baseline : key_.baselines) {
      if (!baseline.empty() && rest.size() >= baseline.size() &&
          std::ranges::equal(baseline, rest.first(baseline.size()))) {
        has_baseline_ = true;
        rest = rest.subspan(baseline.size());
        break;
      }
    }
    for (const Element element : rest) {
      const auto found = key_.changes.find(element);
      if (found == key_.changes.end()) {
        return "element " + std::to_string(element) + " has returned from an earlier value";
      }
      const Change& change = found->second;
      if (change.is_refused) {
        return label_of(change) + " was reported as not executed";
      }
      if (change.effect != Effect::Append && (has_baseline_ || !shown_.empty())) {
        return label_of(change) + " has not replaced the value";
      }
      for (const Change* const earlier : shown_) {
        if (earlier == &change) {
          return label_of(change) + " was applied twice";
        }
        if (precedes(change, *earlier) || is_pipelined_before(change, *earlier)) {
          return label_of(change) + " comes after the later " + label_of(*earlier);
        }
      }
      shown_.push_back(&change);
    }
    return {};
  }

  /// Collects the writes that may have replaced the baseline to begin this value.
  std::string identify_origin() {
    if (has_baseline_) {
      return {};
    }
    if (!shown_.empty() && shown_.front()->effect == Effect::Set) {
      origins_.push_back(shown_.front());
      return {};
    }
    for (const auto& [element, change] : key_.changes) {
      if (change.effect == Effect::Delete && !change.is_refused &&
          change.began < observation_.ended && !shows_predecessor_of(change)) {
        origins_.push_back(&change);
      }
    }
    const bool may_be_absent = std::ranges::any_of(key_.baselines, &Elements::empty);
    return origins_.empty() && !may_be_absent ? "the earlier value is lost" : "";
  }

  bool shows_predecessor_of(const Change& change) const {
    return std::ranges::any_of(shown_,
                               [&](const Change* shown) { return precedes(*shown, change); });
  }

  /// An update that needs no quorum in the write's datacenters may win the whole key. So may a
  /// concurrent one that a log orders elsewhere.
  bool is_lost_to_other_datacenter(const Change& change) const {
    return std::ranges::any_of(shown_, [&](const Change* shown) {
      return shown->effect == Effect::Append &&
             ((shown->scope & change.scope) == 0 ||
              (change.bypasses_log && !precedes(change, *shown) && !precedes(*shown, change)));
    });
  }

  std::string check_visible(const Change& change) const {
    if (std::ranges::find(shown_, &change) != shown_.end()) {
      const Elements& value = observation_.value;
      const bool extends_reply =
          change.reply.size() <= value.size() &&
          std::equal(change.reply.begin(), change.reply.end(), value.begin());
      return extends_reply ? "" : label_of(change) + " had replied " + describe(change.reply);
    }
    if (change.effect != Effect::Append && shows_predecessor_of(change)) {
      return "an element that " + label_of(change) + " removed has returned";
    }
    const bool is_replaced = std::ranges::any_of(
        origins_, [&](const Change* origin) { return !precedes(*origin, change); });
    return is_replaced ? "" : "the acknowledged " + label_of(change) + " is lost";
  }

  const KeyHistory& key_;
  const Observation& observation_;
  bool has_baseline_ = false;
  std::vector<const Change*> shown_;  // The writes of the elements after the baseline.
  std::vector<const Change*> origins_;
};

void History::restart(const std::string& key, std::vector<Elements> baselines) {
  keys_[key] = {.baselines = std::move(baselines)};
}

void History::add(const std::string& key, const Change& change) {
  keys_[key].changes[change.element] = change;
}

History::Change* History::find(const std::string& key, Element element) {
  auto& changes = keys_[key].changes;
  const auto found = changes.find(element);
  return found == changes.end() ? nullptr : &found->second;
}

void History::observe(const std::string& key, Observation observation) {
  keys_[key].observations.push_back(std::move(observation));
}

std::string History::check() const {
  for (const auto& [key, history] : keys_) {
    for (const Observation& observation : history.observations) {
      const std::string violation =
          history.is_exempt ? "" : Explanation(history, observation).find_violation();
      if (!violation.empty()) {
        return observation.observer + " shows " + key + " as " + describe(observation.value) +
               ", but " + violation;
      }
    }
  }
  return {};
}

}  // namespace kvferry::convergence::sim
