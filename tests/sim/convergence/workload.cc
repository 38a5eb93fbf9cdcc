#include "tests/sim/convergence/workload.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvferry::convergence::sim {
namespace {

template <typename T>
void add_some(Run& run, double chance, std::vector<T>& chosen, std::initializer_list<T> choices) {
  std::ranges::copy_if(choices, std::back_inserter(chosen), [&](T) { return run.chance(chance); });
}

}  // namespace

std::vector<std::string> random_keys(Run& run) {
  std::vector<std::string> keys;
  for (auto tags = run.one_of<std::size_t>({1, 1, 2, 4}); tags > 0; --tags) {
    std::string tag = "{" + std::to_string(run.below(1000) * 10 + tags) + "}";
    if (run.chance(0.15)) {
      tag += kVolatileMark;
    }
    keys.push_back(tag + "a");
    if (run.chance(0.7)) {
      keys.push_back(tag + (run.chance(0.3) ? kVolatileMark : 'b'));
    }
  }
  return keys;
}

void Workload::choose_mixture() {
  using enum Command::Kind;
  using enum ring::Consistency;
  kinds_ = {Get, Append};
  add_some(run_, 0.5, kinds_, {Get, Set, Set, Delete, Delete, Append, Append, AppendRandom});
  add_some(run_, 0.15, kinds_, {AppendOpaque});
  conditional_kinds_ = {Move};
  add_some(run_, 0.5, conditional_kinds_, {Create, Take, Renew, Move, Copy});
  levels_ = {DcQuorum};
  add_some(run_, 0.35, levels_, {DcOne, DcSafeQuorum, DcEachSafeQuorum});
  flush_chance_ = run_.chance(0.1) ? 0.04 : 0;
  if (cluster_.layout().has_databases) {
    flush_chance_ = run_.one_of({0.03, 0.1});
    add_some(run_, 0.4, levels_, {DcOne});
  }
  batch_chance_ = run_.one_of({0.0, 0.7, 0.7, 1.0});
  key_count_ = clients_.keys().size();
  serial_tags_.clear();
  conditional_tags_.clear();
  for (const std::string& key : clients_.keys()) {
    const bool is_serial = cluster_.expects_logs() && flush_chance_ == 0 && run_.chance(0.4);
    if (is_serial) {
      serial_tags_.insert(tag_of(key));
    }
    if (cluster_.expects_logs() && run_.chance(is_serial ? 0.8 : 0.05)) {
      conditional_tags_.insert(tag_of(key));
    }
  }
}

void Workload::focus(std::vector<Command::Kind> kinds) {
  kinds_ = std::move(kinds);
  key_count_ = 1;
}

Expiry Workload::random_expiry(const std::string& key) {
  const base::Millis life =
      is_volatile(key) ? base::Millis(run_.below(kTimeToLiveMax.count())) : std::chrono::hours(24);
  return run_.chance(0.2) ? kPersistent : run_.unix_ms() + life.count();
}

Command Workload::random_command() {
  using enum Command::Kind;
  const std::string& key = clients_.keys()[run_.below(key_count_)];
  const auto& kinds =
      conditional_tags_.contains(tag_of(key)) && run_.chance(0.4) ? conditional_kinds_ : kinds_;
  Command command{.kind = kinds[run_.below(kinds.size())], .keys = {key}};
  const bool is_transfer = command.kind == Move || command.kind == Copy;
  if (is_transfer || ((command.is_append() || command.kind == Get) && run_.chance(0.3))) {
    for (const std::string& other : clients_.keys()) {
      // The content of a key that is not volatile never depends on a store's clock.
      if (other != key && tag_of(other) == tag_of(key) &&
          !(is_transfer && is_volatile(key) && !is_volatile(other))) {
        command.keys.push_back(other);
        run_.count("requests with several keys");
      }
    }
  }
  if (command.keys.size() == 1) {
    command.kind = is_transfer ? Create : command.kind;
    if (command.kind == Renew || (command.needs_memory() && run_.chance(0.4))) {
      command.expiry = random_expiry(key);
    }
  }
  return command;
}

void Workload::send() {
  if (run_.chance(flush_chance_)) {
    clients_.flush(cluster_.any_member());
    return;
  }
  if (run_.chance(compound_chance_)) {
    send_compound();
    return;
  }
  std::vector<Command> commands(run_.one_of<std::size_t>({1, 1, 1, 1, 1, 2, 3, 4}));
  for (Command& command : commands) {
    command = random_command();
    plan_renewal(command);
  }
  send(std::move(commands));
}

void Workload::send(std::vector<Command> commands) {
  Machine& machine = cluster_.any_member();
  const ring::Consistency level = levels_[run_.below(levels_.size())];
  std::erase_if(commands, [&](const Command& command) {
    return serial_tags_.contains(tag_of(command.keys.front())) &&
           !clients_.is_serial(machine, command, level);
  });
  if (run_.chance(batch_chance_)) {
    clients_.send_batch(machine, std::move(commands), level);
    return;
  }
  for (Command& command : commands) {
    clients_.send(machine, std::move(command), level);
  }
}

/// The renewal comes when the key has expired by the clocks of some stores only.
void Workload::plan_renewal(const Command& command) {
  const std::string& key = command.keys.front();
  if (command.expiry <= 0 || !is_volatile(key) || !conditional_tags_.contains(tag_of(key))) {
    return;
  }
  const base::Micros delay =
      base::Millis(command.expiry - run_.unix_ms()) - run_.up_to(kStoreClockErrorMax);
  run_.world().after(std::max(delay, base::Micros(0)), [this, key] {
    run_.count("renewals just before an expiry");
    send({{.kind = Command::Kind::Renew, .keys = {key}, .expiry = random_expiry(key)}});
  });
}

}  // namespace kvferry::convergence::sim
