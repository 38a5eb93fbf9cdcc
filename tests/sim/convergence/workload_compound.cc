// The transactions and blocking commands of a Workload.
#include <algorithm>
#include <utility>

#include "tests/sim/convergence/workload.h"

namespace kvferry::convergence::sim {

std::vector<Command> Workload::random_parts(const std::string& key) {
  std::vector<Command> parts;
  for (const std::size_t count = 1 + run_.below(3); parts.size() < count;) {
    if (Command part = random_command(); tag_of(part.keys.front()) == tag_of(key)) {
      parts.push_back(std::move(part));
    }
  }
  return parts;
}

void Workload::send_compound() {
  using enum Command::Kind;
  Machine& machine = cluster_.any_member();
  const ring::Consistency level = levels_[run_.below(levels_.size())];
  Command command{.kind = run_.one_of({Pop, Pop, Pop, Peek, Watch, Watch, Transaction}),
                  .keys = random_command().keys};
  if (serial_tags_.contains(tag_of(command.keys.front())) &&
      !clients_.is_serial(machine, command, level)) {
    return;
  }
  if (std::ranges::any_of(command.keys, is_volatile)) {
    command.keys.resize(1);
  }
  std::ranges::sort(command.keys);
  if (command.kind == Transaction) {
    clients_.transact(machine, random_parts(command.keys.front()), level);
  } else if (command.kind == Watch) {
    plan_transaction(machine, clients_.watch(machine, command.keys, level));
  } else if (const Clients::Request* const waiter = clients_.block(machine, command, level)) {
    waiters_.push_back(waiter);
    if (run_.chance(0.3)) {
      run_.world().after(run_.up_to(base::Millis(run_.one_of({3, 300}))),
                         [waiter, leaves = waiter->command.element % 2 == 0] {
                           leaves ? Clients::abandon(*waiter) : Clients::end_wait(*waiter);
                         });
    }
  }
}

void Workload::plan_transaction(Machine& machine, const Clients::Request* watch) {
  run_.world().after(run_.up_to(base::Millis(run_.one_of({5, 5, 30, 300}))),
                     [this, &machine, watch] {
                       if (watch == nullptr || compound_chance_ == 0) {
                         return;
                       }
                       if (watch->is_open()) {
                         plan_transaction(machine, watch);
                       } else if (watch->has_succeeded()) {
                         std::vector<Command> parts = random_parts(watch->command.keys.front());
                         // Clients::check_watch() knows the place of a transaction only if it
                         // writes.
                         if (std::ranges::all_of(parts, &Command::is_read)) {
                           parts.back().kind = Command::Kind::Append;
                         }
                         clients_.transact(machine, std::move(parts), watch->level, watch);
                       }
                     });
}

bool Workload::is_starved(const Clients::Request& waiter) const {
  const auto has_elements = [this](const std::string& key) {
    return std::ranges::any_of(cluster_.owners_of(key), [&](const Machine* owner) {
      return owner->server.find(key, run_.unix_ms()).is_present();
    });
  };
  return waiter.is_open() && std::ranges::any_of(waiter.command.keys, has_elements);
}

void Workload::await_waiters() {
  for (const Clients::Request* const waiter : waiters_) {
    simulation_.await(
        "the end of wait " + std::to_string(waiter->command.element) + ", whose list has elements,",
        [&] { return !is_starved(*waiter); }, base::Millis(10));
  }
}

void Workload::end_compound() {
  compound_chance_ = 0;
  simulation_.await_serving();
  await_waiters();
  // A waiter that its leader has forgotten shows only when an element arrives.
  for (const Clients::Request* const waiter : waiters_) {
    if (waiter->is_open()) {
      run_.count("waits that outlasted the faults");
      clients_.send(cluster_.any_member(),
                    {.kind = Command::Kind::Append, .keys = {waiter->command.keys.back()}},
                    ring::Consistency::DcQuorum);
    }
  }
  run_.world().run_for(base::Millis(50));
  await_waiters();
  for (const Clients::Request* const waiter : std::exchange(waiters_, {})) {
    Clients::end_wait(*waiter);
  }
}

void Workload::probe_watch() {
  const auto succeeds = [this](const Clients::Request* request) {
    return request != nullptr &&
           simulation_.await(
               "an answer", [request] { return !request->is_open(); }, base::Millis(5)) &&
           request->has_succeeded();
  };
  const std::string& key = clients_.keys().front();
  Machine& machine = cluster_.any_member();
  const Clients::Request* const watch = clients_.watch(machine, {key}, ring::Consistency::DcQuorum);
  if (!succeeds(watch) ||
      !succeeds(clients_.transact(machine, {{.kind = Command::Kind::Append, .keys = {key}}},
                                  watch->level, watch))) {
    run_.fail("a transaction whose watched key has not changed fails in a healthy ring");
  }
}

}  // namespace kvferry::convergence::sim
