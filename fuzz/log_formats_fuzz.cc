// The formats of the ranges' logs: whatever a parser accepts survives a round trip, and is safe for
// the code that trusts that parser. Byte 0 chooses the format, and the rest is its encoding.
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fuzz/fuzz_support.h"
#include "ring/engine/ranges/founding/founding_plan.h"
#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/replica/replay_plan.h"
#include "ring/engine/ranges/replica/waitlist.h"

namespace kvferry::convergence {
namespace {

using fuzz::require;

std::string bytes_of(const LogFrame& frame) {
  std::string bytes = encode(frame.header);
  log::append_message(bytes, frame.message);
  return bytes;
}

void check_effects(const log::Append& append) {
  const ReplayPlan plan = plan_replay(append.entries, {}, {.term = append.term}, {});
  std::vector<LogStep> steps;
  Effect effect;
  for (const std::string& effects : plan.effects) {
    require(for_each_in(effects, effect, [&] { require(effect.kind < Effect::Kind::Opaque); }));
    steps.push_back({.bytes = effects});
  }
  const Damage damage = assess_damage(steps, std::array{std::size_t{0}}, {.evicts = false}, 0);
  require(damage.keys.empty() || !damage.is_eviction);
}

void check_plain_request(const LogRequest& request, bool is_read) {
  require(!request.keys.empty() && !request.command.empty() &&
          request.kind <= (is_read ? LogRequest::Kind::Read : LogRequest::Kind::Update));
}

void check_transaction(std::string_view command, const log::Submission& submission) {
  Transaction transaction;
  WatchedKey key;
  LogRequest part;
  bool has_parts = false;
  require(decode(command, transaction));
  require(for_each_in(transaction.watched, key, [&] { require(submission.has_watched_keys); }));
  require(for_each_in(transaction.parts, part, [&] {
    check_plain_request(part, submission.is_read);
    require(part.is_joined == std::exchange(has_parts, true));
  }));
  require(has_parts);
}

/// A lone waiter is admitted at once, and after a miss it is called once when its key changes.
void check_attempt(log::Submission submission) {
  LogRequest request;
  Attempt attempt;
  require(decode_attempt(submission.requests, request, attempt));
  require(attempt.queue.empty() || !submission.is_read);
  submission.id.number |= 1U;
  std::string events;
  const auto call = [&](NodeId /*coordinator*/, std::uint64_t ticket) {
    events += ticket == attempt.ticket ? "called" : "mistaken";
    return true;
  };
  Waitlist waitlist(
      {.call = call,
       .admit = [&](log::Submission&& /*admitted*/) { events += "admitted, "; },
       .answer_miss = [](const log::Submission& /*held*/,
                         const Attempt& /*missed*/) { return false; },
       .fingerprint_of = [](std::string_view command) { return hash_bytes(command); },
       .added_elements =
           [](std::string_view /*command*/) { return std::optional<std::int64_t>(); }});
  waitlist.on_submission(submission, {});
  waitlist.step({});
  waitlist.on_executed(submission, encode(std::string("*-1\r\n")));
  waitlist.on_written(request.keys.front());
  waitlist.step({});
  waitlist.withdraw(submission.id.coordinator, attempt.ticket);
  require(events == "admitted, called" && waitlist.clear().empty());
}

void check_requests(const log::Submission& submission) {
  using Kind = LogRequest::Kind;
  if (submission.is_flush) {
    // Its `requests` may hold a position, which the leader only compares. These flags would make
    // other code parse it.
    require(!submission.is_read && !submission.is_compound && !submission.has_watched_keys);
    return;
  }
  LogRequest request;
  require(!submission.has_watched_keys || decode(submission.requests, request));
  require(for_each_in(submission.requests, request, [&] {
    require(!request.keys.empty() && !request.is_joined &&
            (submission.is_compound || request.kind <= Kind::Update));
    if (request.kind == Kind::Transaction) {
      check_transaction(request.command, submission);
    } else if (request.kind == Kind::Attempt) {
      check_attempt(submission);
    } else if (request.kind == Kind::Watch) {
      require(submission.has_watched_keys);
    } else {
      check_plain_request(request, submission.is_read);
    }
  }));
}

void check_batch(std::string_view bytes) {
  if (const std::optional<RequestTraits> traits = examine(bytes)) {
    check_requests({.is_read = traits->is_read,
                    .requests = std::string(bytes),
                    .is_compound = traits->is_compound,
                    .has_watched_keys = traits->has_watched_keys});
  }
}

void check_frame(std::string_view bytes) {
  const std::optional<LogFrame> first = parse_log_frame(bytes);
  if (!first) {
    return;
  }
  const std::optional<LogFrame> second = parse_log_frame(bytes_of(*first));
  require(second && bytes_of(*second) == bytes_of(*first));
  if (const auto* const append = std::get_if<log::Append>(&first->message)) {
    check_effects(*append);
  } else if (const auto* const submission = std::get_if<log::Submission>(&first->message)) {
    check_requests(*submission);
  }
}

void check_hard_state(std::string_view bytes) {
  log::HardState hard_state = parse_hard_state(bytes);
  require(hard_state.is_well_formed() &&
          encode(parse_hard_state(encode(hard_state))) == encode(hard_state));
  hard_state.advance({.position = {hard_state.term, hard_state.position.sequence + 1}});
  require(hard_state.lineage.contains(hard_state.position));
}

/// The replies are those of the nodes 1, 2 and so on.
void check_survey(std::string_view bytes) {
  SurveyResult result{.founder = 1, .voters = {1, 2, 3}, .absent = {1, 2, 3}};
  result.places.append({0, 1'000});
  SurveyReply reply;
  NodeId node = 0;
  for_each_in(bytes, reply, [&] {
    if (is_well_formed(reply.replicas)) {
      result.replies[++node] = reply;
      result.absent.erase(node);
    }
  });
  for (const FoundingPlan::Source& source : plan_founding(result, {}).sources) {
    require(source.node != result.founder && result.replies.contains(source.node) &&
            result.places.contains(source.places));
  }
}

/// Adds the checksum, since no mutation finds it.
void check_state(std::string_view bytes) {
  base::Result<NodeState> state = parse_node_state(std::string(bytes) + encode(hash_bytes(bytes)));
  if (state) {
    mark_inexact(state->log, state->complete);
    drop_replicas(state->log, state->outgoing);
    const base::Result<NodeState> second = parse_node_state(serialize(*state));
    require(second && (state->log.phase == LogPhase::Off || *second == *state));
  }
}

// The corpus depends on this order, so new formats go to the end.
constexpr std::array kChecks = {check_frame, check_hard_state, check_survey, check_state,
                                check_batch};

}  // namespace
}  // namespace kvferry::convergence

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvferry::fuzz::run_chosen_check(kvferry::convergence::kChecks, data, size);
  return 0;
}
