#include "tests/sim/convergence/serial_history.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

constexpr std::size_t kSerialStatesMax = 2'000'000;
constexpr Expiry kBaselineExpiry = 0;  // It is unknown, and no run reaches it.

bool is_seen_as(const Entry& actual, const Entry& seen, std::int64_t unix_ms) {
  if (!seen.is_present() && actual.expiry > 0) {
    return actual.expiry <= unix_ms + kStoreClockErrorMax.count();
  }
  return actual.content.elements == seen.content.elements &&
         (actual.expiry == seen.expiry || actual.expiry == kBaselineExpiry);
}

class SerialSearch {
 public:
  SerialSearch(std::span<const SerialRequest> requests,
               const std::map<std::string, Elements>& baselines)
      : requests_(requests), is_placed_(requests.size(), '0') {
    for (const auto& [key, value] : baselines) {
      keys_.push_back(key);
      baselines_.push_back({.expiry = kBaselineExpiry, .content = {value}});
    }
  }

  std::string run() {
    Values values;
    for (const Entry& baseline : baselines_) {
      values.push_back(&baseline);
    }
    if (extend(values)) {
      return {};
    }
    if (visited_.size() < kSerialStatesMax) {
      return report();
    }
    is_narrow_ = true;
    for (const bool defers_unanswered : {false, true}) {
      defers_unanswered_ = defers_unanswered;
      visited_.clear();
      if (extend(values)) {
        return {};
      }
    }
    return "the search is undecided, and so far " + report();
  }

 private:
  using Values = std::vector<const Entry*>;  // In the order of keys_.

  /// Returns the answered request that has no place yet and ended first, or null.
  const SerialRequest* find_due() const {
    const SerialRequest* due = nullptr;
    for (std::size_t i = 0; i < requests_.size(); ++i) {
      if (is_placed_[i] == '0' &&
          requests_[i].ended < (due != nullptr ? due->ended : History::kNever)) {
        due = &requests_[i];
      }
    }
    return due;
  }

  /// Returns the values after `execution`, or none if it has found others than `values`.
  Values advance(Values values, const Command& command, const Execution& execution) const {
    for (std::size_t i = 0; i < command.keys.size(); ++i) {
      const Entry*& value =
          *(values.begin() + (std::ranges::find(keys_, command.keys[i]) - keys_.begin()));
      if (!is_seen_as(*value, execution.before[i], execution.unix_ms)) {
        return {};
      }
      value = execution.before[i] != execution.after[i] ? &execution.after[i] : value;
    }
    return values;
  }

  bool extend(const Values& values) {
    const SerialRequest* const due = find_due();
    if (due == nullptr) {
      return true;
    }
    if (visited_.size() >= kSerialStatesMax || !visited_.emplace(is_placed_, values).second) {
      return false;
    }
    if (unexplained_ == nullptr || due->ended >= unexplained_->ended) {
      unexplained_ = due;
      last_values_ = values;
    }
    // Nearly always, each request's last execution counts, in the order in which they happened.
    std::multimap<std::tuple<bool, bool, std::uint64_t>, std::pair<std::size_t, Values>> choices;
    for (std::size_t i = 0; i < requests_.size() && requests_[i].began <= due->ended; ++i) {
      const SerialRequest& request = requests_[i];
      for (std::size_t n = 0; is_placed_[i] == '0' && n < request.executions.size(); ++n) {
        Values next = advance(values, request.command, *request.executions[n]);
        // A request that never changes anything loses nothing by taking the first place that fits.
        if (next == values && std::ranges::none_of(request.executions, &Execution::has_changed)) {
          return place(i, values);
        }
        if (!next.empty() && !(is_narrow_ && overtakes(*request.executions[n]))) {
          const bool is_deferred = defers_unanswered_ && request.ended == History::kNever;
          choices.insert(
              {{is_deferred, n + 1 < request.executions.size(), request.executions[n]->number},
               {i, std::move(next)}});
        }
      }
    }
    return std::ranges::any_of(std::views::values(choices), [this](const auto& choice) {
      return place(choice.first, choice.second);
    });
  }

  /// Whether an answered write that has no place yet was last executed before `execution`.
  bool overtakes(const Execution& execution) const {
    for (std::size_t i = 0; i < requests_.size(); ++i) {
      const SerialRequest& other = requests_[i];
      if (is_placed_[i] == '0' && other.ended != History::kNever && !other.executions.empty() &&
          other.executions.back()->has_changed() &&
          other.executions.back()->number < execution.number) {
        return true;
      }
    }
    return false;
  }

  bool place(std::size_t request, const Values& values) {
    is_placed_[request] = '1';
    const bool is_complete = extend(values);
    is_placed_[request] = '0';
    return is_complete;
  }

  std::string report() const {
    std::string text = "no serial order explains <" + describe(unexplained_->command) + ">";
    for (const Execution* const execution : unexplained_->executions) {
      text += ", which at " + std::to_string(execution->unix_ms) + " found";
      for (const Entry& entry : execution->before) {
        text += " " + describe(entry.content.elements);
      }
    }
    text += "; the longest order ends with";
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      text += " " + keys_[i] + "=" + describe(last_values_[i]->content.elements);
    }
    return text;
  }

  std::span<const SerialRequest> requests_;
  std::vector<std::string> keys_;
  std::vector<Entry> baselines_;
  std::string is_placed_;  // '0' or '1' for each request.
  std::set<std::pair<std::string, Values>> visited_;
  const SerialRequest* unexplained_ = nullptr;
  Values last_values_;
  /// Expired keys permit too many orders, so a second search keeps the writes in the stores' order.
  bool is_narrow_ = false;
  /// So do many writes that were rolled back, which a third search therefore tries last.
  bool defers_unanswered_ = false;
};

}  // namespace

std::string find_serial_anomaly(std::span<const SerialRequest> requests,
                                const std::map<std::string, Elements>& baselines) {
  return SerialSearch(requests, baselines).run();
}

}  // namespace kvferry::convergence::sim
