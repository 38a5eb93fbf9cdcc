// Rig: three replicas of one log with fake stores, a fake network and a clock that the test moves.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "ring/log/replica.h"

namespace kvferry::convergence::log::rig {

/// The replicas are the nodes 1 to 3. The coordinator of all submissions is not a member.
inline constexpr NodeId kCoordinator = 9;

struct Envelope {
  NodeId from = 0;
  NodeId to = 0;
  Message message;
};

/// Returns the hard state of a replica that has applied `entries` entries of term 1.
inline HardState state_after(Sequence entries, Standing standing = Standing::Current) {
  HardState state{.standing = standing, .term = entries == 0 ? 0U : 1U};
  for (Sequence sequence = 1; sequence <= entries; ++sequence) {
    state.advance({.position = {1, sequence}});
  }
  return state;
}

/// One replica with its Outbox and its Storage. The reply to a request is the request's own text.
class FakeNode final : private Outbox, private Storage {
 public:
  FakeNode(NodeId id, HardState state, std::deque<Envelope>& network, base::SteadyTime now)
      : stored(std::move(state)),
        id_(id),
        network_(network),
        replica_({.group = {.members = {{.id = 1}, {.id = 2}, {.id = 3}}},
                  .self = static_cast<MemberIndex>(id - 1),
                  .hard_state = stored,
                  .seed = id},
                 *this, *this, counters, now) {}

  Replica& replica() { return replica_; }
  void step(base::SteadyTime now) {
    if (work_ != nullptr && !is_stalled) {
      store(*std::exchange(work_, nullptr));
      replica_.on_stored(now);
    }
    replica_.step(now);
  }
  void finish_copy() {
    is_copying = false;
    replica_.on_copied(0);
  }

  HardState stored;
  Counters counters;
  Grace busy{0};
  std::vector<std::string> executed;  // The requests that this store has run as the leader.
  Sequence discarded = 0;             // As in Work.
  bool is_stalled = false;            // The store finishes no work.
  bool is_copying = false;

 private:
  void send(NodeId to, const Message& message) override { network_.push_back({id_, to, message}); }
  const Grace& grace() const override { return busy; }
  void begin(Work& work) override { work_ = &work; }
  void copy(NodeId /*leader*/, std::uint64_t /*time*/) override { is_copying = true; }
  void forget_leader() override { is_copying = false; }

  void store(Work& work) {
    for (auto& [submission, entry] : work.jobs) {
      entry.replies = submission.requests;
      if (!submission.requests.empty()) {
        executed.push_back(submission.requests);
      }
    }
    work.discarded = discarded;
    stored = work.hard_state;
    work.advance(stored);
  }

  NodeId id_;
  std::deque<Envelope>& network_;
  Work* work_ = nullptr;
  Replica replica_;
};

class Rig {
 public:
  explicit Rig(const std::array<HardState, 3>& states = {state_after(0), state_after(0),
                                                         state_after(0)}) {
    for (const HardState& state : states) {
      nodes_.emplace_back(nodes_.size() + 1, state, network_, now_);
    }
  }

  FakeNode& node(NodeId id) { return nodes_.at(id - 1); }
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
