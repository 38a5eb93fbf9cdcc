#include "tests/sim/log/stage.h"

namespace kvferry::convergence::log::sim {

Stage::Stage(std::uint64_t seed, const Plan& plan) : cluster(seed, plan, statistics) {
  cluster.weather = [this](const Transmission& sent) -> std::optional<base::Micros> {
    const bool is_rival =
        sent.as<VoteRequest>() != nullptr && sent.from != only_candidate.value_or(sent.from);
    return is_rival || (drops && drops(sent)) ? std::nullopt : std::optional(base::Micros(0));
  };
  elect(0);
  only_candidate.reset();
  cluster.await("the cluster settles", [this] { return cluster.is_settled(); });
  for (Seat seat = 0; seat < cluster.size(); ++seat) {
    ask(seat, {"GET", "unused"});
  }
}

void Stage::cut(Seat one, Seat other) {
  cluster.cut(one, other);
  cluster.cut(other, one);
}

void Stage::heal(Seat one, Seat other) {
  for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)}) {
    while (cluster.is_cut(from, to)) {
      cluster.heal(from, to);
    }
  }
}

void Stage::isolate(Seat seat) {
  for (Seat other = 0; other < cluster.size(); ++other) {
    cut(seat, other);
  }
}

void Stage::rejoin(Seat seat) {
  for (Seat other = 0; other < cluster.size(); ++other) {
    heal(seat, other);
  }
}

void Stage::elect(Seat seat) {
  only_candidate = seat;
  cluster.await("the chosen replica is elected", [&] { return cluster.leader() == seat; });
}

const Clients::Request& Stage::ask(Seat seat, const Command& command) {
  const Clients::Request& request = clients.send(seat, {command});
  cluster.await(command.front() + " succeeds", [&] { return request.is_done(); });
  return request;
}

std::string Stage::finish() {
  drops = {};
  only_candidate.reset();
  clients.stop();
  for (Seat seat = 0; seat < cluster.size(); ++seat) {
    rejoin(seat);
    if (!node(seat).is_running()) {
      node(seat).start();
    }
  }
  cluster.await("the cluster settles again", [this] { return cluster.is_settled(); });
  clients.check();
  return cluster.failure();
}

}  // namespace kvferry::convergence::log::sim
