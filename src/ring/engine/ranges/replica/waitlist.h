// Waitlist: the blocked requests of one range, on its leader, in the order in which they began.
//
// The leader never pops an element on its own. When a key changes, it calls the coordinators of as
// many waiters as the change may serve, and each submits another attempt. That continues until an
// attempt misses, or until nothing can be left. The list therefore decides only who goes first, and
// a new leader can begin with an empty one.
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
/// At most this many waiters of one key are called at a time.
inline constexpr std::size_t kCallsPerLineMax = 128;

class Waitlist {
 public:
  /// Asks a coordinator for an attempt, and returns whether a prompt one is likely.
  using Call = std::function<bool(NodeId coordinator, std::uint64_t ticket)>;
  /// Passes a submission to the log. Neither function may use the list.
  using Admit = std::function<void(log::Submission&&)>;

  Waitlist(Call call, Admit admit) : call_(std::move(call)), admit_(std::move(admit)) {}

  /// Takes any submission, and admits it at once unless it is an attempt.
  void on_submission(log::Submission submission, base::SteadyTime now);
  /// `command` is that of the effect. Without one, the key may have changed in any way.
  void on_written(std::string_view key, std::string_view command = {}) {
    if (!lines_.empty()) {
      change_supply(key, command);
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
  using Rank = std::pair<std::uint64_t, Id>;             // It begins with place_of().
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
    /// No more attempts than this can succeed. It must never be too low, or a waiter would stay
    /// blocked beside an element. A miss makes it 0.
    std::int64_t supply = 0;
    std::int64_t running = 0;       // The admitted attempts that have yet to take their share,
    base::SteadyTime busy_until{};  // unless the log has not run them by this time.
  };

  Waiter& add(const log::SubmissionId& id, const LogRequest& request, const Attempt& attempt);
  std::uint64_t place_of(const Id& name, const Attempt& attempt) const;
  void park(Waiter& waiter, const log::SubmissionId& id, const Attempt& attempt);
  void unlist(Id id);
  void change_supply(std::string_view key, std::string_view command);
  void call_first(const Line& line, base::SteadyTime now);
  /// Returns the first waiter that is not late, or null.
  Waiter* first_of(const LineName& name) const;
  bool is_behind(const Waiter& waiter) const;
  void admit(Waiter& waiter, base::SteadyTime now);
  void call(Waiter& waiter, base::SteadyTime now);

  Call call_;
  Admit admit_;
  std::map<Id, Waiter> waiters_;
  std::map<LineName, Line> lines_;
  std::set<LineName> due_;          // Those that have a supply.
  std::map<Rank, Waiter*> active_;  // The waiters that are not parked.
  /// The places that differ from Attempt::since. They outlast an attempt, unlike `waiters_`.
  std::map<Id, std::uint64_t> moved_places_;
  std::uint64_t last_place_ = 0;  // The highest of any waiter that has been parked.
  LineName sought_;               // Scratch space.
};

}  // namespace kvferry::convergence
