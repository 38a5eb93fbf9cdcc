#include "tests/sim/convergence/log_stage.h"

#include <algorithm>

#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {

Layout real_layout(std::size_t racks, std::size_t remote_racks) {
  Layout layout{.datacenters = {std::vector<std::size_t>(racks, 1)},
                .settings = {.segment_bits = 4}};
  layout.settings.options.is_on = true;
  layout.settings.options.orders_remote_writes = false;  // Some scripts need unordered writes.
  layout.settings.options.repair_interval = base::Millis(1'000);
  if (remote_racks > 0) {
    layout.datacenters.emplace_back(remote_racks, 1);
    layout.settings.options.ordering_datacenter = "dc0";
  }
  return layout;
}

Layout patient_layout(Safeguard removed, std::size_t racks) {
  Layout layout = real_layout(racks);
  Settings& settings = layout.settings;
  settings.local_timeout = settings.remote_timeout = settings.retry_window = base::Seconds(20);
  settings.log.election_timeout = base::Seconds(2);
  settings.log.leadership_transfer_delay = base::Seconds(60);
  settings.removed_for_test = removed;
  return layout;
}

LogStage::LogStage(std::uint64_t seed, const Layout& layout)
    : run(seed, statistics),
      simulation(run, layout, {key('a'), key('b'), key('c'), key('d'), key(kVolatileMark)}),
      cluster(simulation.cluster()),
      seats_(cluster.members()) {
  cluster.fabric().add_hook([this](Transmission& message) { on_message(message); });
  simulation.start_all();
  simulation.await_serving();
  run_for(2 * LogTuning().leadership_transfer_delay);
  if (const Machine* const leader = cluster.leader()) {
    std::rotate(seats_.begin(), std::ranges::find(seats_, leader),
                seats_.begin() + std::ssize(layout.datacenters.front()));
  }
  for (MemberIndex seat = 0; seat < seats_.size(); ++seat) {
    ask(seat, Command::Kind::Append, "d");
  }
  run_for(base::Millis(20));
}

MemberIndex LogStage::seat_of(NodeId id) const {
  return static_cast<std::size_t>(std::ranges::find(seats_, id, &Machine::id) - seats_.begin());
}

void LogStage::on_message(Transmission& message) {
  if (const std::optional<LogFrame> frame = message.log_frame()) {
    ballot_ = std::max(ballot_, frame->header.ballot);
    // A frame for several receivers counts as one for its relay, which makes the others.
    const NodeId receiver = frame->header.more_receivers.empty()
                                ? frame->header.receiver
                                : id_of(cluster.machine(message.to).node);
    const Sent sent{seat_of(frame->header.sender), seat_of(receiver), frame->message};
    const bool is_rival =
        sent.is<log::VoteRequest>() && sent.from != only_candidate.value_or(sent.from);
    message.is_dropped =
        is_rival || cuts_.contains(std::minmax(sent.from, sent.to)) || (drops && drops(sent));
  }
  // Otherwise a node would found a new log when a script holds up an election.
  message.is_dropped |= message.type == MessageType::Survey && only_candidate.has_value();
  if (hook) {
    hook(message);
  }
}

bool LogStage::await(const std::string& what, const std::function<bool()>& is_reached) {
  return simulation.await(what, is_reached, base::Millis(1));
}

void LogStage::isolate(MemberIndex seat) {
  for (MemberIndex other = 0; other < seats_.size(); ++other) {
    cut(seat, other);
  }
}

void LogStage::rejoin(MemberIndex seat) {
  for (MemberIndex other = 0; other < seats_.size(); ++other) {
    heal(seat, other);
  }
}

void LogStage::forge(MemberIndex from, MemberIndex to, const log::Message& message) {
  std::string payload =
      encode(LogHeader{.sender = node(from).id, .receiver = node(to).id, .ballot = ballot_});
  log::append_message(payload, message);
  node(to).engine()->on_post(payload);
}

void LogStage::elect(MemberIndex seat) {
  only_candidate = seat;
  const std::uint64_t won = report(seat).counters.elections_won;
  await("the election of " + node(seat).node.name,
        [&] { return report(seat).counters.elections_won > won; });
}

void LogStage::depose_leader(MemberIndex from, MemberIndex to) {
  isolate(from);
  run_for(base::Millis(5));
  forge(from, to, log::LeaderTransfer{term(from)});
  elect(to);
}

const Clients::Request& LogStage::send(MemberIndex seat, Command::Kind kind, std::string_view keys,
                                       ring::Consistency level) {
  Command command{.kind = kind};
  for (const char name : keys) {
    command.keys.push_back(key(name));
  }
  return *simulation.clients().send_batch(node(seat), {command}, level).at(0);
}

const Clients::Request& LogStage::ask(MemberIndex seat, Command::Kind kind, std::string_view keys,
                                      ring::Consistency level) {
  const Clients::Request& request = send(seat, kind, keys, level);
  await("an answer", [&] { return request.outcome.has_value(); });
  if (!request.has_succeeded()) {
    run.fail("the request <" + describe(request.command) + "> of the script fails");
  }
  return request;
}

std::string LogStage::finish() {
  drops = {};
  hook = {};
  only_candidate.reset();
  cuts_.clear();
  simulation.start_all();
  simulation.settle();
  return run.violation();
}

}  // namespace kvferry::convergence::sim
