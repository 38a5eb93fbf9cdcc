#include "tests/sim/convergence/flush_scenarios.h"

#include <optional>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim {
namespace {

Layout flush_layout(Safeguard removed) {
  Layout layout = real_layout();
  layout.settings.removed_for_test = removed;
  return layout;
}

bool has_entered_an_epoch(const Machine& machine) {
  return !machine.saved_state().value_or(NodeState()).epoch.is_zero();
}

/// Makes the leader coordinate a flush, of whose epoch no other node learns.
void flush_in_secret(LogStage& stage) {
  stage.hook = [&stage](Transmission& message) {
    Decoder decoder(message.payload);
    Envelope envelope;
    const bool has_new_epoch =
        message.type != MessageType::Log && decoder.get(envelope) && !envelope.epoch.is_zero();
    if (message.from == stage.node(0).address.machine && has_new_epoch) {
      message.delay += base::Millis(1'000);
      message.breaks_connection = true;
    }
  };
  stage.simulation.clients().flush(stage.node(0));
}

}  // namespace

std::string run_late_flush(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, flush_layout(removed));
  std::optional<log::Submission> held;
  stage.drops = [&held](const Sent& sent) {
    const auto* const submission = sent.as<log::Submission>();
    if (submission != nullptr && submission->is_flush) {
      held = *submission;
    }
    return submission != nullptr && submission->is_flush;
  };
  const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(1));
  stage.await("the failure of the flush", [&] { return flush->outcome && held; });
  stage.drops = {};
  stage.ask(2, Command::Kind::Append);
  stage.forge(1, 0, held.value_or(log::Submission()));
  stage.run_for(base::Millis(500));
  return stage.finish();
}

std::string run_uncommitted_flush(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, flush_layout(removed));
  stage.isolate(0);
  flush_in_secret(stage);
  stage.run_for(base::Millis(100));
  stage.cluster.kill(stage.node(0));
  stage.run_for(base::Millis(1'000));
  stage.ask(1, Command::Kind::Append);
  return stage.finish();
}

std::string run_flush_across_founding(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, flush_layout(removed));
  const auto count_logs = [&stage] {
    return stage.report(1).counters.logs_founded + stage.report(2).counters.logs_founded;
  };
  const std::uint64_t logs = count_logs();
  stage.drops = [](const Sent& sent) { return sent.is<log::VoteRequest>(); };
  flush_in_secret(stage);
  stage.await("the leader's epoch", [&] { return has_entered_an_epoch(stage.node(0)); });
  stage.cluster.kill(stage.node(0));
  stage.await("a new log", [&] { return count_logs() > logs; });
  stage.drops = {};
  stage.run_for(base::Millis(3'000));
  stage.ask(1, Command::Kind::Append);
  return stage.finish();
}

}  // namespace kvferry::convergence::sim
