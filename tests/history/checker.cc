#include "tests/history/checker.h"

#include <algorithm>
#include <limits>
#include <map>
#include <unordered_map>
#include <utility>

namespace kvferry::history {
namespace {

constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
/// A report shows this many of the operations that ended before the unexplained one began.
constexpr std::ptrdiff_t kEarlierOperationsShown = 8;

bool is_read_only(const Operation& operation) {
  return std::ranges::all_of(
      operation.commands, [](const Command& command) { return keys_of(command).written.empty(); });
}

std::string describe(const Operation& operation) {
  std::string text = "  " + std::to_string(operation.began) + " to " +
                     (operation.ended ? std::to_string(*operation.ended) : "?") + ", " +
                     operation.client + ":";
  for (const Command& command : operation.commands) {
    for (const std::string& word : command) {
      text += " " + word;
    }
    text += ";";
  }
  text += operation.ended ? " -> " : " outcome unknown";
  for (const char letter : operation.replies) {
    text += letter == '\r' ? "" : std::string(1, letter == '\n' ? ' ' : letter);
  }
  return text + "\n";
}

std::string describe(const Keyspace& keyspace) {
  std::string text;
  for (const auto& [key, value] : keyspace) {
    text += " " + key + "=";
    for (const std::string& element : value) {
      text += std::to_string(element.size()) + ":" + element + ",";
    }
  }
  return text;
}

class Search {
 public:
  Search(const std::vector<const Operation*>& operations, std::size_t steps_max)
      : steps_left_(steps_max) {
    for (const Operation* const operation : operations) {
      if (operation->ended) {
        answered_.push_back(operation);
      } else if (!is_read_only(*operation)) {
        unanswered_.push_back(operation);
      }
    }
    std::ranges::stable_sort(answered_, {}, &Operation::began);
    is_placed_.assign(answered_.size(), '0');
    is_used_.assign(unanswered_.size(), false);
  }

  std::string run() {
    if (extend({}, 0)) {
      return {};
    }
    if (steps_left_ == 0) {
      return "undecided: the search ran out of steps among " + std::to_string(answered_.size()) +
             " operations and " + std::to_string(unanswered_.size()) + " unknown outcomes";
    }
    return report();
  }

 private:
  /// The operations that may come next are those that began before `due` ended.
  struct Frontier {
    std::size_t first = 0;
    const Operation* due = nullptr;
  };

  Frontier frontier() const {
    Frontier found{.first = is_placed_.find('0')};
    for (std::size_t i = found.first; i < answered_.size() && may_be_next(*answered_[i], found);
         ++i) {
      if (is_placed_[i] == '0' &&
          (found.due == nullptr || answered_[i]->ended < found.due->ended)) {
        found.due = answered_[i];
      }
    }
    return found;
  }

  static bool may_be_next(const Operation& operation, const Frontier& frontier) {
    return frontier.due == nullptr || operation.began <= frontier.due->ended.value_or(kNever);
  }

  /// A state that was reached with only some of the same unknown outcomes has failed already.
  bool is_new(const Keyspace& keyspace) {
    std::vector<std::vector<bool>>& visits = visited_[is_placed_ + describe(keyspace)];
    const auto is_subset = [this](const std::vector<bool>& earlier) {
      return std::ranges::equal(earlier, is_used_,
                                [](bool then, bool now) { return !then || now; });
    };
    if (std::ranges::any_of(visits, is_subset)) {
      return false;
    }
    visits.push_back(is_used_);
    return true;
  }

  /// Returns whether the order so far, of `placed` answered operations, can be completed.
  bool extend(const Keyspace& keyspace, std::size_t placed) {
    if (placed == answered_.size()) {
      return true;
    }
    if (steps_left_ == 0 || !is_new(keyspace)) {
      return false;
    }
    --steps_left_;
    const Frontier next = frontier();
    if (unexplained_ == nullptr || placed > most_placed_) {
      most_placed_ = placed;
      unexplained_ = next.due;
      last_keyspace_ = keyspace;
    }
    for (std::size_t i = next.first; i < answered_.size() && may_be_next(*answered_[i], next);
         ++i) {
      if (is_placed_[i] == '1') {
        continue;
      }
      Keyspace after = keyspace;
      if (execute(after, answered_[i]->commands) != answered_[i]->replies) {
        continue;
      }
      is_placed_[i] = '1';
      const bool is_complete = extend(after, placed + 1);
      is_placed_[i] = '0';
      // A read that fits here loses nothing by being placed here.
      if (is_complete || is_read_only(*answered_[i])) {
        return is_complete;
      }
    }
    return extend_by_unanswered(keyspace, placed, next);
  }

  bool extend_by_unanswered(const Keyspace& keyspace, std::size_t placed, const Frontier& next) {
    for (std::size_t i = 0; i < unanswered_.size(); ++i) {
      if (!is_used_[i] && may_be_next(*unanswered_[i], next)) {
        Keyspace after = keyspace;
        execute(after, unanswered_[i]->commands);
        is_used_[i] = true;
        const bool is_complete = extend(after, placed);
        is_used_[i] = false;
        if (is_complete) {
          return true;
        }
      }
    }
    return false;
  }

  std::string report() const {
    std::string text = "no order explains\n" + describe(*unexplained_) +
                       "The longest valid order ends with the keys" + describe(last_keyspace_) +
                       "\nThe operations around it are\n";
    const auto is_earlier = [this](const Operation* one) {
      return one->ended < unexplained_->began;
    };
    std::ptrdiff_t skipped = std::ranges::count_if(answered_, is_earlier) - kEarlierOperationsShown;
    for (const auto* const operations : {&answered_, &unanswered_}) {
      for (const Operation* const operation : *operations) {
        const bool is_skipped = operation->ended && is_earlier(operation) && skipped-- > 0;
        text += !is_skipped && operation->began <= unexplained_->ended ? describe(*operation) : "";
      }
    }
    return text;
  }

  std::vector<const Operation*> answered_;  // In the order in which they began.
  std::vector<const Operation*> unanswered_;
  std::string is_placed_;  // '0' or '1' for each of answered_.
  std::vector<bool> is_used_;
  std::unordered_map<std::string, std::vector<std::vector<bool>>> visited_;
  std::size_t steps_left_;
  std::size_t most_placed_ = 0;
  const Operation* unexplained_ = nullptr;
  Keyspace last_keyspace_;
};

/// Sets of keys, which grow by union.
class KeyGroups {
 public:
  std::string find(std::string key) const {
    for (auto parent = parents_.find(key); parent != parents_.end(); parent = parents_.find(key)) {
      key = parent->second;
    }
    return key;
  }

  /// Unites the keys of the operation, and returns one of them.
  std::string add(const Operation& operation) {
    std::optional<std::string> root;
    for (const Command& command : operation.commands) {
      CommandKeys keys = keys_of(command);
      keys.read.insert(keys.read.end(), keys.written.begin(), keys.written.end());
      for (const std::string& key : keys.read) {
        const std::string other = find(key);
        if (root && other != *root) {
          parents_[std::max(other, *root)] = std::min(other, *root);
        }
        root = std::min(other, root.value_or(other));
      }
    }
    return root.value_or("");
  }

 private:
  std::unordered_map<std::string, std::string> parents_;
};

}  // namespace

std::string find_anomaly(std::span<const Operation> history, std::size_t steps_max) {
  KeyGroups groups;
  std::vector<std::string> keys;
  for (const Operation& operation : history) {
    keys.push_back(groups.add(operation));
  }
  std::map<std::string, std::vector<const Operation*>> parts;
  for (std::size_t i = 0; i < history.size(); ++i) {
    parts[groups.find(keys[i])].push_back(&history[i]);
  }
  for (const auto& [key, operations] : parts) {
    if (std::string anomaly = Search(operations, steps_max).run(); !anomaly.empty()) {
      return anomaly;
    }
  }
  return {};
}

}  // namespace kvferry::history
