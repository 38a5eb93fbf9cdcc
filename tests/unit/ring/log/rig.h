// Rig: the replicas of one log with fake stores, a fake network and a clock that the test moves.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "ring/log/replica.h"

namespace kvferry::convergence::log::rig {

/// The replicas are the nodes from 1 on. The coordinator of all submissions is not a member.
inline constexpr NodeId kCoordinator = 9;

/// The value of Submission::datacenters that names the datacenter of the remote members.
inline constexpr Datacenters kRemoteDatacenter = 2;

/// The time that a store gives a flush entry.
inline constexpr std::uint64_t kFlushTime = 77;

struct Options {
  std::size_t remote_members = 0;  // The last replicas are in another datacenter, and do not vote.
  Tuning tuning{};
};

struct Envelope {
  NodeId from = 0;
  NodeId to = 0;
  Message message;
};

/// Returns the hard state of a replica that has applied `entries` entries of term 1.
inline HardState state_after(Sequence entries, DataState data_state = DataState::Current) {
  HardState state{.data_state = data_state, .term = entries == 0 ? 0U : 1U};
  for (Sequence sequence = 1; sequence <= entries; ++sequence) {
    state.advance({.position = {1, sequence}});
  }
  return state;
}

/// Returns the hard states of `count` replicas that have each applied `entries` entries.
inline std::vector<HardState> replicas(std::size_t count, Sequence entries = 0) {
  std::vector<HardState> states(count, state_after(entries));
  return states;
}

/// One replica with its Outbox and its Storage. The reply to a request is the request's own text.
class FakeNode final : private Outbox, private Storage {
 public:
  FakeNode(const ReplicaSetup& setup, std::deque<Envelope>& network, base::SteadyTime now)
      : stored(setup.hard_state),
        id_(setup.group.members[setup.self].id),
        network_(network),
        replica_(setup, *this, *this, counters, now) {}

  Replica& replica() { return replica_; }
  void step(base::SteadyTime now) {
    if (work_ != nullptr && reports_syncs && !work_->is_in_tail && replica_.sends_unsynced()) {
      for (auto& [submission, entry] : work_->jobs) {
        entry.replies = submission.requests;
      }
      replica_.on_syncing(now);
    } else if (work_ != nullptr && !is_stalled) {
      store(*std::exchange(work_, nullptr));
      replica_.on_stored(now);
    }
    replica_.step(now);
  }
  void finish_copy(std::uint64_t unordered_time = 0) {
    is_copying = false;
    replica_.on_copied(unordered_time);
  }

  HardState stored;
  Counters counters;
  Timeouts busy{0};
  std::vector<std::string> executed;  // The requests that this store has run as the leader.
  Sequence discarded = 0;             // As in StoreOperation.
  bool is_stalled = false;            // The store finishes no work.
  bool is_full = false;  // The store rejects all work, and replies "OOM" to each request.
  bool is_copying = false;
  std::vector<CopyCause> copy_causes;
  bool can_refetch = true;      // The result of limit_copy().
  Sequence undone_entries = 0;  // The number of entries that limit_copy() was last given.
  bool reports_syncs = false;   // The store reports a leader's entries before it finishes the work.
  std::optional<Sequence> read_sees;  // The last entry on which each read depends.
  StoreOperation::Outcome next_outcome =
      StoreOperation::Outcome::Done;  // Of the next work that has entries.
  std::uint64_t ahead_time = 0;       // As in StoreOperation.
  base::Millis follower_lag{0};       // As in the last StoreOperation with jobs.
  std::size_t most_jobs = 0;          // In one work.
  std::vector<NodeId> relayed;        // The relay of each Append to another datacenter.

 private:
  void send(NodeId to, const Message& message) override { network_.push_back({id_, to, message}); }
  const Timeouts& timeouts() const override { return busy; }
  bool is_in_own_datacenter(NodeId /*node*/) const override { return true; }
  void send_through(NodeId relay, std::span<const NodeId> receivers,
                    const Message& message) override {
    if (std::holds_alternative<Append>(message)) {
      relayed.push_back(relay);
    }
    Outbox::send_through(relay, receivers, message);
  }
  void begin(StoreOperation& work) override { work_ = &work; }
  void on_copying(CopyCause cause) override { copy_causes.push_back(cause); }
  bool limit_copy(const Tail& tail, Sequence common) override {
    undone_entries = tail.last().sequence - common;
    return can_refetch;
  }
  void copy(NodeId /*leader*/, std::uint64_t /*time*/) override { is_copying = true; }
  void forget_leader() override { is_copying = false; }

  void store(StoreOperation& work) {
    if (is_full) {
      work.outcome = StoreOperation::Outcome::Rejected;
      for (Job& job : work.jobs) {
        job.entry.replies = "OOM";
      }
    } else if (!work.entries.empty()) {
      work.outcome = std::exchange(next_outcome, StoreOperation::Outcome::Done);
      if (work.outcome == StoreOperation::Outcome::Ahead && work.must_stay_current) {
        work.outcome = StoreOperation::Outcome::Later;
      }
      work.ahead_time = ahead_time;
    }
    if (work.outcome != StoreOperation::Outcome::Done) {
      return;
    }
    for (auto& [submission, entry] : work.jobs) {
      entry.replies = submission.requests;
      entry.time = entry.is_flush ? kFlushTime : 0;
      if (submission.is_read && read_sees) {
        entry.position.sequence = *read_sees;
      }
      if (!submission.requests.empty()) {
        executed.push_back(submission.requests);
      }
    }
    follower_lag = work.jobs.empty() ? follower_lag : work.follower_lag;
    most_jobs = std::max(most_jobs, work.jobs.size());
    work.discarded = discarded;
    if (work.saves_hard_state) {
      stored = work.hard_state;
      work.advance(stored);
    }
  }

  NodeId id_;
  std::deque<Envelope>& network_;
  StoreOperation* work_ = nullptr;
  Replica replica_;
};

class Rig {
 public:
  explicit Rig(const std::vector<HardState>& states = replicas(3), const Options& options = {}) {
    Group group;
    for (NodeId id = 1; id <= states.size(); ++id) {
      const bool is_remote = id > states.size() - options.remote_members;
      group.members.push_back({.id = id, .datacenter = is_remote ? 1U : 0U});
    }
    for (MemberIndex index = 0; index < states.size(); ++index) {
      const ReplicaSetup setup{.group = group,
                               .self = index,
                               .tuning = options.tuning,
                               .hard_state = states[index],
                               .seed = index + 1};
      nodes_.emplace_back(setup, network_, now_);
    }
  }

  FakeNode& node(NodeId id) { return nodes_.at(id - 1); }
  base::SteadyTime now() const { return now_; }
  Replica& replica(NodeId id) { return node(id).replica(); }

  /// Lets time pass. A message and an operation of a store take one millisecond each.
  void run(int duration_ms = 20) {
    for (int elapsed_ms = 0; elapsed_ms < duration_ms; ++elapsed_ms) {
      now_ += base::Millis(1);
      for (Envelope& envelope : std::exchange(network_, {})) {
        history_.push_back(envelope);
        if (envelope.to != kCoordinator && !(drops && drops(envelope))) {
          replica(envelope.to).on_message(envelope.from, std::move(envelope.message), now_);
        }
      }
      for (FakeNode& each : nodes_) {
        each.step(now_);
      }
    }
  }
  /// Lets time pass while no replica runs.
  void stall(base::Millis duration) { now_ += duration; }
  /// Hands `to` a message, whatever `drops` says, and runs briefly.
  void deliver(NodeId from, NodeId to, Message message) {
    replica(to).on_message(from, std::move(message), now_);
    run();
  }
  void campaign(NodeId id) {
    replica(id).drop_roles();
    replica(id).campaign_now();
    run();
  }
  void isolate(NodeId id) {
    drops = [id](const Envelope& envelope) { return envelope.from == id || envelope.to == id; };
  }
  /// Submits a write, or with `base` another kind of submission, in the present term of `leader`.
  void submit(NodeId leader, std::uint64_t number, std::string requests, Submission base = {}) {
    base.id = {kCoordinator, number};
    base.term = replica(leader).hard_state().term;
    base.requests = std::move(requests);
    deliver(kCoordinator, leader, std::move(base));
  }

  /// Returns all messages of one type that `from` has sent to `to`, including the dropped ones.
  template <typename Body>
  std::vector<Body> sent(NodeId from, NodeId to) const {
    std::vector<Body> bodies;
    for (const Envelope& envelope : history_) {
      const Body* const body = std::get_if<Body>(&envelope.message);
      if (body != nullptr && envelope.from == from && envelope.to == to) {
        bodies.push_back(*body);
      }
    }
    return bodies;
  }
  /// Returns the last such message, or an empty one.
  template <typename Body>
  Body last_sent(NodeId from, NodeId to) const {
    const std::vector<Body> bodies = sent<Body>(from, to);
    return bodies.empty() ? Body{} : bodies.back();
  }
  /// Returns the replies with which `leader` has acknowledged submissions.
  std::vector<std::string> replies(NodeId leader) const {
    std::vector<std::string> texts;
    for (const Answer& answer : sent<Answer>(leader, kCoordinator)) {
      if (answer.kind == Answer::Kind::Done) {
        texts.push_back(answer.replies);
      }
    }
    return texts;
  }

  std::function<bool(const Envelope&)> drops;

 private:
  base::SteadyTime now_{base::Seconds(1)};
  std::deque<Envelope> network_;
  std::vector<Envelope> history_;
  std::deque<FakeNode> nodes_;
};

inline bool is_append(const Envelope& envelope) {
  return std::holds_alternative<Append>(envelope.message);
}

}  // namespace kvferry::convergence::log::rig
