// Waitlist: the blocked requests of one range, on its leader, in the order in which they began.
//
// The leader never pops an element on its own. When a key changes, it calls the coordinators of as
// many waiters as the change may serve, and each submits another attempt. That continues until an
// attempt misses, or until nothing can be left. The list therefore decides only who goes first, and
// a new leader can begin with an empty one.
//
//   attempt --> Held --no earlier waiter is due--> the log --miss--> Parked --change--> Called
//                 '--its keys are known to be empty--------------------^
//
// A waiter of the leader's own node is called as soon as a push arrives, so that its attempt runs
// right behind the push, in the same operation of the store.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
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
/// The list goes on counting the elements of a key without waiters, but for at most this long,
inline constexpr base::Millis kIdleLineTimeMax{10'000};
/// and only while it has at most this many keys. It remembers as many commands that have missed.
inline constexpr std::size_t kKnownLinesMax = 4'096;

class Waitlist {
 public:
  /// None of the functions may use the list.
  struct Ports {
    NodeId self = 0;
    /// Asks a coordinator for an attempt, and returns whether a prompt one is likely.
    std::function<bool(NodeId coordinator, std::uint64_t ticket)> call{};
    /// Passes a submission to the log.
    std::function<void(log::Submission&&)> admit{};
    /// Has the log answer an attempt with a miss and without an entry, or returns false.
    std::function<bool(const log::Submission&, const Attempt&)> answer_miss{};
    /// These two work like those of the Store.
    std::function<std::uint64_t(std::string_view command)> fingerprint_of{};
    std::function<std::optional<std::int64_t>(std::string_view command)> added_elements{};
  };

  explicit Waitlist(Ports ports) : ports_(std::move(ports)) {}

  /// Takes any submission, and admits it at once unless it is an attempt.
  void on_submission(log::Submission submission, base::SteadyTime now);
  /// `command` is that of the effect. Without one, the key may have changed in any way.
  void on_written(std::string_view key, std::string_view command = {}) {
    if (!lines_.empty()) {
      change_supply(key, command);
    }
  }
  /// Any key may have gone, which ends the wait of a consumer group with an error.
  void on_flushed() {
    for (const auto& [name, line] : lines_) {
      change_supply(name.first, {});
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
    bool is_called_ahead = false;  // It was called for a push that had yet to run.
    log::Submission submission{};  // The latest one. Only its id remains once it is admitted.
  };
  struct Line {
    std::map<Rank, Waiter*> waiters{};
    /// No more attempts than this can succeed. It must never be too low, or a waiter would stay
    /// blocked beside an element. A miss makes it 0.
    std::int64_t supply = 0;
    std::int64_t running = 0;       // The admitted attempts that have yet to take their share,
    base::SteadyTime busy_until{};  // unless the log has not run them by this time.
    /// A miss has shown that the key was absent. Without a supply, it is therefore absent still.
    bool was_absent = false;
    bool expects_push = false;  // The log has one that it has not run, and no attempt behind it.
  };
  using Lines = std::map<LineName, Line>;

  Waiter& add(const log::SubmissionId& id, const LogRequest& request, const Attempt& attempt);
  std::uint64_t place_of(const Id& name, const Attempt& attempt) const;
  void park(Waiter& waiter, const log::SubmissionId& id, const Attempt& attempt);
  void unlist(Id id);
  Lines::iterator first_line_of(std::string_view key);
  void expect_push(const LogRequest& request, base::SteadyTime now);
  bool is_next_in_all_lines(const Waiter& waiter) const;
  void call_ahead(Line& line, std::int64_t elements, base::SteadyTime now);
  /// Returns false if the waiter's attempt has to run.
  bool park_without_entry(Waiter& waiter);
  void change_supply(std::string_view key, std::string_view command);
  void call_first(const Line& line, base::SteadyTime now);
  /// Returns the first waiter that is not late, or null.
  Waiter* first_of(const LineName& name) const;
  bool is_behind(const Waiter& waiter) const;
  void admit(Waiter& waiter, base::SteadyTime now);
  void call(Waiter& waiter, base::SteadyTime now);

  Ports ports_;
  std::map<Id, Waiter> waiters_;
  Lines lines_;
  std::set<LineName> due_;          // Those that have a supply and waiters.
  std::map<Rank, Waiter*> active_;  // The waiters that are not parked.
  /// The places that differ from Attempt::since. They outlast an attempt, unlike `waiters_`.
  std::map<Id, std::uint64_t> moved_places_;
  std::uint64_t last_place_ = 0;  // The highest of any waiter that has been parked.
  /// The fingerprints of commands that have found their keys absent, and so have valid arguments.
  std::unordered_set<std::uint64_t> missed_commands_;
  base::SteadyTime forget_at_{};  // The lines without waiters end then.
  // Scratch space.
  LineName sought_;
  LogRequest request_;
};

}  // namespace kvferry::convergence
