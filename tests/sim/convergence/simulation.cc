#include "tests/sim/convergence/simulation.h"

#include <algorithm>
#include <utility>

#include "ring/model/codec.h"
#include "ring/model/messages.h"
#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

constexpr base::Seconds kAwaitMax{30};
constexpr base::Seconds kCleanupTimeMax{3};
constexpr int kRoundsToAgree = 3;
constexpr std::uint64_t kEntriesBehindMax = 2;
constexpr base::Millis kAgreementPollInterval{100};

bool is_granted_vote(const Transmission& reply) {
  const bool begins_with_vote = reply.type == MessageType::Put || reply.type == MessageType::Read ||
                                reply.type == MessageType::Prepare ||
                                reply.type == MessageType::Accept;
  Decoder decoder(reply.payload);
  Envelope envelope;
  Vote vote;
  return begins_with_vote && decoder.get(envelope) && decoder.get(vote) && vote.is_granted();
}

bool is_in_service(const RangeReport& range) {
  return !range.leader.empty() && std::ranges::all_of(range.replicas, [&](const auto& replica) {
    // With a tiny window, a follower in another datacenter needs a round trip for each entry.
    const bool lags = range.is_own && replica.behind_entries.value_or(0) > kEntriesBehindMax;
    return replica.role <= RangeReplicaReport::Role::Follower && !lags;
  });
}

}  // namespace

Simulation::Simulation(Run& run, Layout layout, const std::vector<std::string>& keys)
    : run_(run),
      cluster_(run, std::move(layout)),
      clients_(run, cluster_, history_, keys),
      faults_(run, cluster_) {
  for (const std::string& key : keys) {
    history_.restart(key, {Elements{}});
  }
  cluster_.fabric().add_hook([this](const Transmission& message) {
    check_vote(message);
    note_fetch(message);
  });
}

void Simulation::note_fetch(const Transmission& message) {
  if (message.type != MessageType::Fetch || message.is_reply) {
    return;
  }
  Decoder decoder(message.payload);
  Envelope envelope;
  Fetch fetch;
  if (decoder.get(envelope) && decoder.get(fetch) && fetch.leader) {
    cluster_.machine(message.from).fetched_at = run_.now();
  }
}

/// In a ring of one range with three or more racks, a node that is recovering may vote for no key.
void Simulation::check_vote(const Transmission& message) {
  if (!message.is_reply || !is_granted_vote(message)) {
    return;
  }
  const Machine& voter = cluster_.machine(message.from);
  if (voter.is_outsider || std::ranges::count(voter.process->routing().incomplete, voter.id) == 0) {
    return;
  }
  const Report report = voter.engine()->report();
  const std::size_t racks = cluster_.rack_count(voter.address.datacenter);
  if (report.condition == Condition::Recovering && report.recovery.is_running &&
      cluster_.changing_member == nullptr && racks >= 3 && racks == cluster_.members().size() &&
      racks == report.members.size()) {
    run_.fail(voter.node.name + " votes while it is recovering");
  }
}

void Simulation::start_all() {
  for (Machine* const machine : cluster_.members()) {
    cluster_.start(*machine);
  }
}

void Simulation::stop_all() {
  for (Machine* const machine : cluster_.members()) {
    cluster_.kill(*machine);
  }
}

bool Simulation::await(const std::string& what, const std::function<bool()>& is_reached,
                       base::Millis step) {
  const base::SteadyTime deadline = run_.now() + kAwaitMax;
  while (!run_.has_failed() && !is_reached()) {
    if (run_.now() >= deadline) {
      std::string violation = what + " never happens";
      for (const Machine* const machine : cluster_.members()) {
        if (const Engine* const engine = machine->engine()) {
          const Report report = engine->report();
          violation += "; " + machine->node.name + " is " + std::string(name_of(report.condition)) +
                       " " + report.blocked_by;
          for (const Notice& notice : report.notices) {
            violation += " [" + notice.text + "]";
          }
          for (const RangeReport& range : report.ranges) {
            violation += " |";
            for (const RangeReplicaReport& replica : range.replicas) {
              violation += " " + std::string(kRoleNames.at(static_cast<std::size_t>(replica.role)));
            }
          }
        }
      }
      run_.fail(violation);
    }
    run_.world().run_for(step);
  }
  return !run_.has_failed();
}

/// The ring knows a store from before its id only by the incarnation that the member had just then.
void Simulation::empty_refused_snapshots() {
  const auto is_refusal = [](const Notice& notice) {
    return notice.kind <= Notice::Kind::Stranger;
  };
  for (Machine* const machine : cluster_.members()) {
    if (machine->has_store_without_id && machine->engine() != nullptr &&
        std::ranges::any_of(machine->engine()->report().notices, is_refusal)) {
      run_.count("snapshots refused as foreign");
      machine->has_store_without_id = false;
      machine->snapshot.reset();
      cluster_.kill(*machine);
      cluster_.restart_store(*machine, {});
      cluster_.start(*machine);
    }
  }
}

bool Simulation::await_serving() {
  const auto serves = [this](const Machine* machine) {
    if (machine->engine() == nullptr || !machine->is_whole()) {
      return false;
    }
    const Report report = machine->engine()->report();
    return report.condition == Condition::Serving &&
           report.ranges.empty() != cluster_.expects_logs() &&
           (report.generation != 0 || cluster_.members().size() == 1) &&
           std::ranges::all_of(report.ranges, is_in_service) &&
           std::ranges::all_of(report.members, [](const MemberReport& member) {
             return member.condition == Condition::Serving || member.condition == Condition::Left;
           });
  };
  return await("service by all nodes", [&] {
    empty_refused_snapshots();
    return cluster_.changing_member == nullptr && std::ranges::all_of(cluster_.members(), serves);
  });
}

void Simulation::settle() {
  const base::SteadyTime begin = run_.now();
  run_.trace("SETTLING");
  await("an answer to each request", [&] {
    return clients_.find_unanswered() == nullptr && !cluster_.fabric().has_backlog() &&
           std::ranges::all_of(cluster_.members(), [&](const Machine* machine) {
             return machine->process == nullptr ||
                    machine->process->network().has_answered_until(begin);
           });
  });
  if (!await_serving()) {
    return;
  }
  run_.trace("SERVING");
  const auto has_volatile_value = [this](const Machine* machine) {
    return std::ranges::any_of(machine->server.image.entries, [this](const auto& entry) {
      return is_volatile(entry.first) && entry.second.expiry > run_.unix_ms();
    });
  };
  const base::SteadyTime end =
      run_.now() + kRoundsToAgree * cluster_.layout().settings.options.repair_interval;
  do {
    run_.world().run_for(kAgreementPollInterval);
  } while (run_.now() < end && (std::ranges::any_of(cluster_.members(), has_volatile_value) ||
                                !find_disagreement().empty()));
  if (const std::string disagreement = find_disagreement(); !disagreement.empty()) {
    run_.fail("after three rounds, " + disagreement);
  }

  std::vector<Elements> values;
  for (const std::string& key : clients_.keys()) {
    values.push_back(
        cluster_.owners_of(key).front()->server.find(key, run_.unix_ms()).content.elements);
    const History::Moment now = history_.tick();
    history_.observe(key, {.observer = "the final state",
                           .value = values.back(),
                           .scope = kEverywhere,
                           .began = now,
                           .ended = now});
  }
  if (const std::string violation = history_.check(); !violation.empty()) {
    run_.fail(violation);
  }
  clients_.check_flushes();
  clients_.check_serial_order(true);
  for (std::size_t i = 0; i < values.size(); ++i) {
    history_.restart(clients_.keys()[i], {values[i]});
  }
}

std::string Simulation::find_disagreement() {
  for (const std::string& key : clients_.keys()) {
    const std::vector<Machine*> owners = cluster_.owners_of(key);
    std::optional<Entry> expected;
    for (const Machine* const machine : cluster_.members()) {
      const Entry entry = machine->server.find(key, run_.unix_ms());
      const auto fact = [&] {
        return machine->node.name + " has " + key + " as " + describe(entry.content.elements) +
               " with version " + describe(entry.version);
      };
      if (std::ranges::find(owners, machine) == owners.end()) {
        // A node that has lost its records cannot tell which ranges it was handing over.
        const bool is_forgotten = entry.version.is_zero() && !cluster_.layout().keeps_records;
        if (entry != Entry{} && !is_forgotten) {
          return fact() + ", and does not own it";
        }
        continue;
      }
      if (entry.is_present() && entry.version.is_zero()) {
        return fact();
      }
      // One replica may have purged a tombstone that another still has.
      if (expected && entry != *expected && (entry.is_present() || expected->is_present())) {
        return fact() + ", and another replica has " + describe(expected->content.elements) +
               " with version " + describe(expected->version);
      }
      expected = entry;
    }
  }
  return {};
}

void Simulation::probe() {
  using Kind = Command::Kind;
  for (const Kind kind : {Kind::Append, Kind::Get, Kind::Set, Kind::Get, Kind::Delete}) {
    const std::string& key = clients_.keys()[run_.below(clients_.keys().size())];
    const Command command{.kind = kind, .keys = {key}};
    // A tail without room makes the other datacenters copy after a handover, and that may outlast a
    // request.
    const bool has_tail = cluster_.layout().settings.log.tail_bytes_max > 1;
    const auto level =
        run_.one_of({ring::Consistency::DcQuorum,
                     has_tail ? ring::Consistency::DcEachSafeQuorum : ring::Consistency::DcQuorum});
    const Clients::Request* const request = clients_.send(cluster_.any_member(), command, level);
    const bool has_ended =
        request != nullptr &&
        await(
            "an answer in a healthy ring", [request] { return request->outcome.has_value(); },
            base::Millis(10));
    if (!has_ended || !request->has_succeeded()) {
      run_.fail("the request <" + describe(command) + "> fails in a healthy ring");
    }
  }
  if (const std::string violation = history_.check(); !violation.empty()) {
    run_.fail(violation);
  }
  clients_.check_serial_order(false);
}

void Simulation::await_purge() {
  await("the purge of all tombstones", [this] {
    return std::ranges::all_of(cluster_.members(), [this](const Machine* machine) {
      return std::ranges::all_of(machine->server.image.entries, [&](const auto& entry) {
        return entry.second.version.is_zero() ||
               machine->server.find(entry.first, run_.unix_ms()).is_present();
      });
    });
  });
}

void Simulation::await_cleanup() {
  const base::SteadyTime deadline = run_.now() + kCleanupTimeMax;
  for (const Machine* const machine : cluster_.members()) {
    while (!run_.has_failed() && machine->process != nullptr &&
           machine->process->store().temporary_bytes() != 0) {
      if (run_.now() >= deadline) {
        run_.fail("a snapshot or a staged value remains in the store of " + machine->node.name);
      }
      run_.world().run_for(kAgreementPollInterval);
    }
  }
}

}  // namespace kvferry::convergence::sim
