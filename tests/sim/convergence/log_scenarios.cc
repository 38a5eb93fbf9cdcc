#include "tests/sim/convergence/log_scenarios.h"

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;
using Kind = Command::Kind;

}  // namespace

std::string run_rival_candidates(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  const log::Term term = stage.term();
  stage.cut(1, 2);
  stage.drops = [](const Sent& sent) { return sent.is<log::Append>(); };
  stage.run_for(Millis(5));
  const auto count_wins = [&stage] {
    return stage.report(1).counters.elections_won + stage.report(2).counters.elections_won;
  };
  const std::uint64_t wins = count_wins();
  stage.forge(0, 1, log::LeaderTransfer{term});
  stage.forge(0, 2, log::LeaderTransfer{term});
  stage.run_for(kExchangeTime);
  if (count_wins() != wins + 1) {
    stage.run.fail("the term does not have exactly one leader");
    return stage.run.violation();
  }
  return stage.finish();
}

std::string run_replaced_majority(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  stage.drops = has_entries;
  stage.send(0, Kind::Append);
  stage.run_for(kExchangeTime);
  stage.isolate(0);
  stage.elect(2);
  stage.run_for(kExchangeTime);

  stage.rejoin(0);
  stage.isolate(2);
  log::Append append;
  stage.drops = [&append](const Sent& sent) {
    if (has_entries(sent) && sent.from == 0) {
      append = *sent.as<log::Append>();
    }
    return has_entries(sent);
  };
  stage.elect(0);
  stage.run_for(kExchangeTime);
  // Seat 1 receives the client's write, but not the first entry of the new term.
  std::erase_if(append.entries,
                [&](const log::Entry& entry) { return entry.position.term == append.term; });
  stage.drops = [](const Sent& sent) {
    const log::Append* const carried = sent.as<log::Append>();
    return has_entries(sent) && carried->entries.back().position.term == carried->term;
  };
  stage.forge(0, 1, append);
  stage.run_for(kExchangeTime);

  stage.rejoin(2);
  stage.isolate(0);
  stage.drops = {};
  stage.elect(2);
  stage.ask(2, Kind::Get);
  return stage.finish();
}

std::string run_deposed_leader(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  stage.depose_leader();
  stage.ask(1, Kind::Set);
  stage.send(0, Kind::Get);
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_uncommitted_read(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  stage.drops = has_entries;
  stage.send(0, Kind::Set);
  stage.run_for(kExchangeTime);
  stage.send(1, Kind::Get);
  stage.run_for(kExchangeTime);
  stage.cluster.kill(stage.node(0));
  stage.drops = {};
  stage.elect(1);
  stage.ask(1, Kind::Get);
  return stage.finish();
}

std::string run_write_only_on_a_copy(std::uint64_t seed, Safeguard removed) {
  Layout layout = patient_layout(removed);
  layout.settings.log.tail_bytes_max = 1;
  LogStage stage(seed, layout);
  stage.isolate(2);
  stage.ask(0, Kind::Append);
  stage.drops = [](const Sent& sent) { return sent.is<log::PositionReply>() || sent.to == 1; };
  stage.rejoin(2);
  stage.run_for(kExchangeTime);
  stage.send(0, Kind::Append);
  stage.run_for(kExchangeTime);
  stage.cluster.kill(stage.node(0));
  stage.drops = {};
  stage.elect(1);
  stage.ask(1, Kind::Get);
  return stage.finish();
}

std::string run_forgotten_term(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  stage.depose_leader();
  stage.ask(1, Kind::Set);
  stage.drops = [](const Sent& sent) { return sent.from == 1 && !sent.is<log::TermReply>(); };
  stage.run_for(Millis(5));
  stage.cluster.restart_store(stage.node(2), {});
  stage.run_for(Millis(5));
  stage.heal(0, 2);
  stage.run_for(2 * kExchangeTime);
  stage.send(0, Kind::Get);
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_forgotten_vote(std::uint64_t seed, Safeguard removed) {
  constexpr MemberIndex kCandidate = 1;
  constexpr MemberIndex kForgetful = 2;
  constexpr MemberIndex kLate = 4;
  LogStage stage(seed, patient_layout(removed, 5));
  stage.only_candidate = kCandidate;
  bool is_late = true;
  stage.drops = [&](const Sent& sent) {
    const bool is_from_leader = sent.from == 0 && !sent.is<log::TermReply>();
    return sent.to == kLate && (is_from_leader || (is_late && sent.is<log::VoteRequest>()));
  };
  stage.cut(kCandidate, 3);
  stage.cut(kCandidate, 0);
  stage.cut(kForgetful, 0);
  stage.run_for(Millis(5));
  stage.forge(0, kCandidate, log::LeaderTransfer{stage.term()});
  stage.run_for(Millis(20));

  stage.cut(kCandidate, kForgetful);
  stage.cluster.restart_store(stage.node(kForgetful), {});
  stage.run_for(Millis(5));
  stage.heal(kForgetful, 0);
  stage.ask(0, Kind::Append);

  stage.cluster.kill(stage.node(0));
  is_late = false;
  stage.run_for(kExchangeTime);
  stage.rejoin(kCandidate);
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_write_without_witness(std::uint64_t seed, Safeguard removed) {
  Layout layout = real_layout();
  layout.settings.removed_for_test = removed;
  LogStage stage(seed, layout);
  stage.drops = [](const Sent& sent) { return has_entries(sent) && sent.to == 2; };
  stage.ask(0, Kind::Append);
  stage.drops = [](const Sent& sent) { return sent.from == 0 && !sent.is<log::TermReply>(); };
  stage.cluster.restart_store(stage.node(1), {});
  stage.run_for(kExchangeTime);
  stage.cluster.kill(stage.node(0));
  stage.run_for(Millis(6'000));
  stage.send(2, Kind::Get);
  stage.run_for(kExchangeTime);
  return stage.finish();
}

std::string run_crash_before_sync(std::uint64_t seed, Safeguard removed) {
  Layout layout = patient_layout(removed);
  layout.settings.log.stall_timeout = Millis(20'000);
  LogStage stage(seed, layout);
  StoreServer& server = stage.node(0).server;
  server.sync_time = Millis(4'000);
  server.unsynced_loss_chance = 1;
  stage.drops = [](const Sent& sent) { return has_entries(sent) && sent.to == 2; };
  stage.send(1, Kind::Append);
  stage.run_for(2 * kExchangeTime);
  stage.only_candidate = 0;
  stage.isolate(1);
  stage.cluster.kill(stage.node(0));
  server.sync_time = {};
  stage.drops = {};
  stage.cluster.start(stage.node(0));
  stage.elect(0);
  stage.ask(0, Kind::Append);
  return stage.finish();
}

std::string run_late_repeat_of_a_pop(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  const auto block = [&stage] {
    return stage.simulation.clients().block(stage.node(1),
                                            {.kind = Kind::Pop, .keys = {LogStage::key('a')}},
                                            ring::Consistency::DcQuorum);
  };
  Clients::end_wait(*block());
  stage.run_for(kExchangeTime);

  // The answer arrives after the repetition has left, and the repetition arrives after the push.
  const Millis repeat_time = LogTuning().resubmit_interval;
  int answers = 0;
  int submissions = 0;
  stage.hook = [&](Transmission& message) {
    const std::optional<LogFrame> frame = message.log_frame();
    if (frame && std::holds_alternative<log::Answer>(frame->message) && ++answers == 1) {
      message.delay += repeat_time + (kExchangeTime / 2);
    }
    if (frame && std::holds_alternative<log::Submission>(frame->message) && ++submissions == 2) {
      message.delay += 2 * kExchangeTime;
    }
  };
  const Clients::Request* const waiter = block();
  stage.run_for(repeat_time + kExchangeTime);
  stage.send(0, Kind::Append);
  stage.run_for(4 * kExchangeTime);
  Clients::end_wait(*waiter);
  return stage.finish();
}

std::string run_missed_effect(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, patient_layout(removed));
  stage.ask(1, Kind::Append, "~");
  Entry& entry = stage.node(1).server.image.entries[LogStage::key('~')];
  entry = {.version = entry.version};
  stage.ask(0, Kind::Append, "~");
  return stage.finish();
}

std::string run_unordered_overwrite(std::uint64_t seed, Safeguard removed) {
  constexpr MemberIndex kRemote = 3;
  Layout layout = real_layout(3, 1);
  layout.settings.removed_for_test = removed;
  LogStage stage(seed, layout);
  stage.hook = [](Transmission& message) { message.is_dropped = message.type == MessageType::Put; };
  stage.ask(kRemote, Kind::Set);
  stage.ask(kRemote, Kind::Append);
  return stage.finish();
}

std::string run_change_between_pieces(std::uint64_t seed, Safeguard removed) {
  constexpr int kElements = 6;
  Layout layout = patient_layout(removed);
  layout.piece_bytes = 8;
  LogStage stage(seed, layout);
  const auto replace_value = [&stage] {
    stage.ask(0, Kind::Set);
    for (int count = 1; count < kElements; ++count) {
      stage.ask(0, Kind::Append);
    }
  };
  replace_value();
  stage.ask(0, Kind::Delete, "d");
  // The first request gets the first piece, and the later ones travel until the value has changed.
  int fetches = 0;
  stage.hook = [&fetches](Transmission& message) {
    if (message.type == MessageType::Fetch && !message.is_reply && ++fetches > 1) {
      message.delay = kExchangeTime;
    }
  };
  stage.cluster.restart_store(stage.node(2), {});
  stage.await("the request for a second piece", [&fetches] { return fetches > 1; });
  replace_value();
  stage.hook = {};
  stage.run_for(2 * kExchangeTime);
  return stage.finish();
}

}  // namespace kvferry::convergence::sim
