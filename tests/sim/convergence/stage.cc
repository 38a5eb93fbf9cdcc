#include "tests/sim/convergence/stage.h"

#include <utility>

namespace kvferry::convergence::sim {
namespace {

Layout stage_layout(Settings settings, Safeguard removed, bool are_caches) {
  settings.options.has_hints = false;
  settings.options.repairs_reads = false;
  settings.removed_for_test = removed;
  return {.settings = std::move(settings), .are_caches = are_caches};
}

}  // namespace

Settings settings_without_logs() {
  Settings settings = fast_settings();
  settings.withholds_logs_for_test = true;
  return settings;
}

Stage::Stage(std::uint64_t seed, Safeguard removed, const Settings& settings, bool are_caches)
    : run(seed, statistics), simulation(run, stage_layout(settings, removed, are_caches), {key}) {
  Cluster& cluster = simulation.cluster();
  cluster.fabric().add_hook([this](Transmission& message) {
    if (hook) {
      hook(message);
    }
  });
  const base::SteadyTime start = run.now();
  simulation.start_all();
  simulation.await_serving();
  std::size_t first = 0;
  hook = [&](const Transmission& message) {
    first = is_request(message, MessageType::Prepare) ? message.from : first;
  };
  complete(cluster.machine(0), Command::Kind::Append);
  hook = {};
  first = cluster.expects_logs() ? cluster.leader()->address.machine : first;
  leader = &cluster.machine(first);
  second = &cluster.machine((first + 1) % 3);
  third = &cluster.machine((first + 2) % 3);
  run.world().run_until(start + (3 * settings.status_interval) + base::Millis(5));
}

void Stage::complete(Machine& machine, Command::Kind kind, Expiry expiry, ring::Consistency level) {
  const Clients::Request* const request =
      simulation.clients().send(machine, {.kind = kind, .keys = {key}, .expiry = expiry}, level);
  simulation.await(
      "an answer", [request] { return request->outcome.has_value(); }, base::Millis(1));
}

std::string Stage::finish() {
  hook = {};
  run.world().run_for(kTimeToLiveMax);
  simulation.settle();
  return run.violation();
}

}  // namespace kvferry::convergence::sim
