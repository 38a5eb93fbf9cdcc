// Submitter: carries one node's requests for a range to its leader, through changes of leader.
//
// It sends a submission again until it is answered, and the leader's tail keeps it from running
// twice. Submissions that are open at the same time may take effect in any order.
//
// Lifetime: The Outbox outlives it. Destroying it drops the outstanding handlers.
// Threads:  one.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/callback.h"
#include "convergence/log/ports.h"

namespace kvferry::convergence::log {

struct Batch {
  std::string requests{};
  bool is_read = false;         // No request changes data.
  Datacenters datacenters = 0;  // As in Submission.
};

struct Outcome {
  enum class Kind : std::uint8_t {
    Done,
    NotExecuted,
    Unknown,  // The batch takes effect wholly or not at all, now or later, and at most once.
  };

  Kind kind = Kind::NotExecuted;
  std::string replies{};
};

class Submitter {
 public:
  /// `first` has the own node, which need not be a member, and a random number.
  Submitter(Group group, const Tuning& tuning, Outbox& outbox, const SubmissionId& first);

  /// The next step() sends the batch. `done` runs once, in on_answer() or step().
  void submit(Batch batch, base::Callback<void(Outcome&&)> done, const Now& now);
  void on_answer(Answer answer);
  void on_news(const LeaderNews& news);
  /// `confirmed_term` is that of the own node's Replica, or 0 if there is none. The owner calls
  /// this as it does Replica::step().
  void step(const Now& now, Term confirmed_term);

  const LeaderNews& news() const noexcept { return news_; }
  bool is_idle() const noexcept { return open_.empty(); }

 private:
  struct Open {
    Message message;  // The Submission.
    base::Callback<void(Outcome&&)> done;
    base::SteadyTime began{};
    base::SteadyTime resend_at{};
    unsigned attempts = 0;  // Those that have not been refused, and so may have an effect.
  };
  using OpenMap = std::map<std::uint64_t, Open>;  // By the number of the submission.

  void send(Open& open, const Now& now, Term confirmed_term);
  void finish(OpenMap::iterator open, Outcome outcome);

  Group group_;
  Tuning tuning_;
  Outbox& outbox_;
  SubmissionId next_;
  LeaderNews news_;
  OpenMap open_;
  base::SteadyTime ask_at_{};
};

}  // namespace kvferry::convergence::log
