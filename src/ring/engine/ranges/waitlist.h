// Waitlist: the blocked requests of one range, on its leader, in the order in which they began.
//
// The leader never pops an element on its own. When a key changes, it calls the first waiter's
// coordinator, which submits another attempt. That continues until an attempt misses. The list
// therefore decides only who goes first, and a new leader can begin with an empty one.
//
//   attempt --> Held --no earlier waiter is due--> the log --miss--> Parked --change--> Called
//
// Threads: one.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "ring/log/messages.h"
#include "ring/model/compound.h"

namespace kvferry::convergence {

/// A called waiter keeps its turn for this long. Afterwards later ones may pass it.
inline constexpr base::Millis kTurnTimeMax{250};
/// An attempt waits this long at most for those of earlier waiters.
inline constexpr base::Millis kHoldTimeMax{500};
inline constexpr base::Millis kCallRepeatInterval{1'000};

class Waitlist {
 public:
  /// Asks a coordinator for an attempt, and returns whether a prompt one is likely.
  using Call = std::function<bool(NodeId coordinator, std::uint64_t ticket)>;
  /// Passes a submission to the log. Neither function may use the list.
  using Admit = std::function<void(log::Submission&&)>;

  Waitlist(Call call, Admit admit) : call_(std::move(call)), admit_(std::move(admit)) {}

  /// Takes any submission, and admits it at once unless it is an attempt.
  void on_submission(log::Submission submission, base::SteadyTime now);
  void on_written(std::string_view key) {
    if (!lines_.empty()) {
      mark_due(key);
    }
  }
  /// Follows on_written() for the submission's own effects.
  void on_executed(const log::Submission& submission, std::string_view replies);
  void withdraw(NodeId coordinator, std::uint64_t ticket);
  /// Admits and calls those whose turn has come. It must follow the functions above.
  void step(base::SteadyTime now);
  /// Forgets all waiters, and returns the submissions that it has held.
  std::vector<log::SubmissionId> clear();

 private:
  using Id = std::pair<NodeId, std::uint64_t>;
  using Rank = std::pair<std::uint64_t, Id>;             // It begins with Attempt::since.
  using LineName = std::pair<std::string, std::string>;  // A key and a queue.
  enum class State : std::uint8_t { Parked, Called, Held };

  struct Waiter {
    Rank rank{};
    std::vector<LineName> lines{};
    State state = State::Parked;
    base::SteadyTime changed_at{};
    bool is_late = false;
    log::Submission submission{};  // The latest one. Only its id remains once it is admitted.
  };
  struct Line {
    std::map<Rank, Waiter*> waiters{};
    base::SteadyTime busy_until{};  // An admitted attempt has yet to show what is left.
  };

  Waiter& add(const log::SubmissionId& id, const LogRequest& request, const Attempt& attempt);
  void mark_due(std::string_view key);
  /// Returns the first waiter that is not late, or null.
  Waiter* first_of(const LineName& name) const;
  bool is_behind(const Waiter& waiter) const;
  void admit(Waiter& waiter, base::SteadyTime now);
  void call(Waiter& waiter, base::SteadyTime now);

  Call call_;
  Admit admit_;
  std::map<Id, Waiter> waiters_;
  std::map<LineName, Line> lines_;
  std::set<LineName> due_;          // Their keys have changed since the last miss.
  std::map<Rank, Waiter*> active_;  // The waiters that are not parked.
  LineName sought_;                 // Scratch space.
};

}  // namespace kvferry::convergence
