#include "tests/sim/log/clients.h"

#include <algorithm>
#include <array>
#include <utility>

#include "convergence/model/codec.h"

namespace kvferry::convergence::log::sim {
namespace {

/// A generation ends at this weight. A request weighs 1, or more if its outcome is unknown.
constexpr std::size_t kGenerationWeightMax = 120;
constexpr std::size_t kUnknownOutcomeWeight = 50;
constexpr base::Millis kPauseAfterFailure{40};
/// By Outcome::Kind.
constexpr std::array<std::string_view, 3> kOutcomeEvents = {
    "requests done", "requests not executed", "requests with an unknown outcome"};

}  // namespace

const Clients::Request& Clients::send(Seat node, std::vector<Command> commands,
                                      Datacenters datacenters, std::function<void()> then) {
  Batch batch{.requests = encode(commands), .is_read = true, .datacenters = datacenters};
  for (const Command& command : commands) {
    for (const std::string& key : history::keys_of(command).written) {
      batch.is_read = false;
      final_reads_.insert(key.starts_with('l') ? Command{"LRANGE", key, "0", "-1"}
                                               : Command{"GET", key});
    }
  }
  Request& request = requests_.emplace_back();
  request.operation = {.client = "node " + std::to_string(node),
                       .commands = std::move(commands),
                       .began = ++moment_};
  ++open_;
  cluster_.node(node).submit(batch, [this, &request, then = std::move(then)](const Outcome& end) {
    --open_;
    request.outcome = end.kind;
    cluster_.count(kOutcomeEvents.at(static_cast<std::size_t>(end.kind)));
    if (request.is_done()) {
      request.operation.ended = ++moment_;
      request.operation.replies = end.replies;
    }
    generation_weight_ += end.kind == Outcome::Kind::Unknown ? kUnknownOutcomeWeight : 1;
    if (then) {
      then();
    }
  });
  return request;
}

std::string Clients::key(char kind, std::size_t number) const {
  return kind + std::to_string(generation_) + "." + std::to_string(number % 2);
}

Command Clients::random_command() {
  const std::size_t one = cluster_.world().below(2);
  const std::string value = std::to_string(++last_value_);
  const std::array<Command, 15> commands = {{
      {"GET", key('s', one)},
      {"MGET", key('s', 0), key('s', 1), key('n', 0)},
      {"LRANGE", key('l', one), "0", "-1"},
      {"SET", key('s', one), value},
      {"SET", key('s', one), value, "NX"},
      {"MSET", key('s', 0), value, key('s', 1), value},
      {"DEL", key('s', one)},
      {"APPEND", key('s', one), value},
      {"COPY", key('n', 0), key('s', one), "REPLACE"},
      {"INCR", key('n', 0)},
      {"INCR", key('n', 0)},
      {"RPUSH", key('l', one), value},
      {"RPUSH", key('l', one), value},
      {"LPOP", key('l', one)},
      {"LMOVE", key('l', one), key('l', one + 1), "LEFT", "RIGHT"},
  }};
  constexpr std::size_t kReads = 3;
  return commands.at(
      cluster_.world().below(cluster_.world().chance(0.2) ? kReads : commands.size()));
}

void Clients::start_client(Seat node, base::Micros pause_max) {
  kvferry::sim::World& world = cluster_.world();
  if (is_stopped_) {
    return;
  }
  if (generation_weight_ >= kGenerationWeightMax) {
    generation_weight_ = 0;
    ++generation_;
  }
  std::vector<Command> commands = {random_command()};
  while (world.chance(0.2)) {
    commands.push_back(random_command());
  }
  const std::size_t index = requests_.size();
  send(node, std::move(commands), world.chance(0.1) ? ~Datacenters{0} : 0,
       [this, &world, node, pause_max, index] {
         const base::Micros least =
             requests_[index].is_done() ? base::Millis(0) : kPauseAfterFailure;
         world.after(least + world.between({}, pause_max),
                     [this, node, pause_max] { start_client(node, pause_max); });
       });
}

void Clients::check() {
  stop();
  const auto await_all = [this] {
    return cluster_.await("all requests are answered", [this] { return open_ == 0; });
  };
  if (!await_all()) {
    return;
  }
  for (const Command& command : std::exchange(final_reads_, {})) {
    const Request& read = send(cluster_.outsider(), {command});
    if (await_all() && !read.is_done()) {
      cluster_.fail("a read fails although all faults have ended");
    }
  }
  check_history();
}

void Clients::check_history() {
  std::vector<history::Operation> operations;
  for (const Request& request : requests_) {
    if (request.outcome != Outcome::Kind::NotExecuted) {
      operations.push_back(request.operation);
    }
  }
  if (const std::string anomaly = history::find_anomaly(operations); !anomaly.empty()) {
    cluster_.fail(anomaly);
  }
}

}  // namespace kvferry::convergence::log::sim
