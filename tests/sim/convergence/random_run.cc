#include "tests/sim/convergence/random_run.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/sim/convergence/forks.h"
#include "tests/sim/convergence/mistakes.h"
#include "tests/sim/convergence/simulation.h"
#include "tests/sim/convergence/store_faults.h"
#include "tests/sim/convergence/traps.h"
#include "tests/sim/convergence/workload.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;
using ring::Consistency;

constexpr Millis kDuelLength{500};
constexpr Millis kDurableSyncTime{3};
constexpr std::uint64_t kSeedsPerNearlyFullRing = 5;
constexpr std::uint64_t kSeedsPerSlowCopy = 3;
constexpr Millis kSlowPieceTime{15};
constexpr std::size_t kKeptBytes = 4'000;

void shrink_some_limits(Run& run, LogTuning& tuning) {
  for (std::size_t* const bytes :
       {&tuning.tail_bytes_max, &tuning.window_bytes_max, &tuning.work_bytes_max}) {
    *bytes = run.chance(0.25) ? run.one_of<std::size_t>({1, 500, 2'000}) : *bytes;
  }
  tuning.unanswered_max = run.chance(0.05) ? 2 : tuning.unanswered_max;
}

Layout random_layout(Run& run, Safeguard removed, RingKind kind) {
  Layout layout;
  Settings& settings = layout.settings;
  if (kind == RingKind::WithFailovers) {
    layout.datacenters = {{1, 1, 1}, {1, 1, 1}};
    settings.options.ordering_datacenter = "dc0";
  } else if (run.chance(0.15)) {
    layout.datacenters = {std::vector<std::size_t>(run.one_of<std::size_t>({1, 2, 3, 3}), 1),
                          std::vector<std::size_t>(run.one_of<std::size_t>({1, 1, 2, 3}), 1)};
    settings.options.ordering_datacenter = run.chance(0.6) ? "dc0" : ring::kLocalOrdering;
    run.count("rings of two datacenters");
  } else {
    const auto racks = run.one_of<std::size_t>({1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5});
    layout.datacenters = {std::vector<std::size_t>(racks, 1)};
  }
  // The cost of a run grows with the square of its nodes, so large rings are rare.
  const bool is_small = layout.datacenters.size() == 1 && layout.datacenters.front().size() <= 3;
  if (run.chance(is_small ? 0.15 : 0.04)) {
    for (std::size_t& nodes : layout.datacenters.front()) {
      nodes += run.below(2);
    }
  }
  layout.keeps_records = run.chance(0.75);
  layout.stores_reorder = run.chance(0.5);
  if (layout.keeps_records && !layout.stores_reorder) {
    layout.sync_time = kDurableSyncTime;
  }
  layout.piece_bytes = run.one_of<std::size_t>({0, 0, 8, 24});
  settings.options.has_hints = run.chance(0.5);
  settings.options.repairs_reads = run.chance(0.5);
  settings.segment_bits = run.chance(0.01) ? 8 : 4;
  settings.withholds_logs_for_test =
      kind == RingKind::WithoutLogs || run.chance(0.2) || run.chance(0.1);
  shrink_some_limits(run, settings.log);
  settings.removed_for_test = removed;
  return layout;
}

class RandomRun {
 public:
  RandomRun(Run& run, Layout layout, const std::vector<std::string>& keys)
      : run_(run),
        simulation_(run, std::move(layout), keys),
        cluster_(simulation_.cluster()),
        traps_(run, cluster_, simulation_.faults()),
        workload_(run, simulation_) {
    cluster_.ledger().guards_commits = true;
  }

  void play(RingKind kind) {
    if (run_.chance(0.25)) {
      add_existing_data();
    }
    if (kind == RingKind::WithFailovers) {
      cluster_.ordering_datacenter.reset();
    }
    start_nodes();
    if (kind != RingKind::WithoutLogs && cluster_.layout().settings.withholds_logs_for_test &&
        run_.chance(0.5)) {
      stage_switch();
    }
    for (auto periods = run_.chance(0.1) ? 2 : 1; periods > 0 && !run_.has_failed(); --periods) {
      choose_mixture();
      if (cluster_.expects_logs() && run_.chance(0.4)) {
        stage_turmoil();
      } else if (!cluster_.expects_logs() && run_.chance(0.08)) {
        stage_rival_leaders();
      } else if (!cluster_.expects_logs() && run_.chance(0.08)) {
        stage_lost_votes();
      } else if (run_.chance(0.04)) {
        stage_resurrection();
      } else {
        disturb(Millis(run_.chance(0.04) ? 4'000 : run_.one_of({400, 400, 700, 1'200})),
                run_.one_of({3, 6, 12}));
      }
      simulation_.settle();
      if (run_.chance(0.05)) {
        simulation_.await_purge();
      }
    }
    if (cluster_.expects_logs() && !run_.has_failed() && run_.chance(0.25)) {
      stage_compound_requests();
    }
    simulation_.probe();
    finish();
  }

  /// The operator makes one mistake, at any moment of a period with the usual faults.
  void play_mistake(Mistake mistake) {
    simulation_.start_all();
    simulation_.await_serving();
    choose_mixture();
    disturb(Millis(50), 4);
    Mistakes mistakes(run_, simulation_);
    bool is_made = false;
    const Millis length(run_.one_of({1'200, 1'200, 2'500}));
    run_.world().after(run_.up_to(length / 3),
                       [&] { is_made = mistakes.make(mistake, cluster_.any_member()); });
    disturb(length, 12);
    // A mistake that has to wait for a quieter moment gets a period of its own.
    for (int tries = 0; tries < 3 && !is_made && !run_.has_failed(); ++tries) {
      simulation_.await_serving();
      is_made = mistakes.make(tries == 0 ? mistake : Mistake::EmptyTwin, cluster_.any_member());
      disturb(is_made ? length : Millis(1), 12);
    }
    run_.count("mistakes made", is_made ? 1 : 0);
    mistakes.correct();
    simulation_.settle();
    if (!run_.has_failed()) {
      check_lists(run_, cluster_);
    }
    simulation_.probe();
    finish();
  }

  /// One host gets a store of another history, amid the faults that lose no data.
  void play_fork(Fork fork) {
    const auto disturb_gently = [this](Millis length) {
      workload_.choose_mixture();
      faults_ = {any_fault_without_loss(run_), any_fault_without_loss(run_)};
      disturb(length, 6);
    };
    simulation_.start_all();
    simulation_.await_serving();
    disturb_gently(Millis(200));
    Forks forks(run_, simulation_);
    forks.take_snapshots();
    disturb_gently(Millis(400));
    Machine& host = cluster_.any_member();
    forks.make(fork, host, run_.chance(0.7));
    // A node that has no majority obeys a forced decision, so the members must meet once.
    run_.world().run_for(Millis(is_forced(fork) ? 500 : 0));
    if (!is_forced(fork)) {
      disturb_gently(Millis(700));
    }
    forks.resolve();
    simulation_.settle();
    if (!run_.has_failed()) {
      check_lists(run_, cluster_);
    }
    simulation_.probe();
    finish();
  }

  /// One store goes wrong in a way that only its own node can notice, most often the leader's.
  void play_doubt() {
    simulation_.start_all();
    simulation_.await_serving();
    choose_mixture();
    // A second store that may have lost writes would make a majority, which needs the operator.
    std::ranges::replace(faults_, Fault::StoreRestartIntact, Fault::StoreOutage);
    // So would a second replica in doubt, and one of two replicas that is damaged while the other
    // copies.
    std::ranges::replace(faults_, Fault::ClockJump, Fault::Scrub);
    racks_min_ = 3;
    const bool is_clock = run_.chance(0.5);
    if (is_clock) {
      // A node that stops soon after a step may never know of it, and a planned stop comes late.
      faults_ = {Fault::Scrub, any_fault_without_loss(run_), any_fault_without_loss(run_)};
      std::ranges::replace(faults_, Fault::PlannedRestart, Fault::StoreOutage);
    }
    follow_wall_clocks(cluster_, is_clock);
    disturb(Millis(50), 4);
    const Millis length(1'500);
    std::optional<Stamp> merged_before_fault;
    run_.world().after(run_.up_to(length / 2), [this, is_clock, &merged_before_fault] {
      Machine* const leader = run_.chance(0.6) ? cluster_.leader() : nullptr;
      Machine& machine = leader != nullptr ? *leader : cluster_.any_member();
      // No node notices a step that is made and undone while it does not run.
      const bool is_unnoticed = is_clock && machine.engine() == nullptr;
      if (is_unnoticed || cluster_.changing_member != nullptr || !cluster_.may_lose_data(machine)) {
        return;
      }
      machine.has_lost_data = true;
      merged_before_fault = latest_merged_log();
      if (is_clock) {
        step_clock(run_, machine, kHourMs);
        // An idle node reads its clock only once in each status interval.
        run_.world().after(cluster_.layout().settings.status_interval + run_.up_to(Millis(450)),
                           [this, &machine] { step_clock(run_, machine, -kHourMs); });
      } else {
        damage_blocks(run_, machine, run_.up_to(Millis(600)));
      }
    });
    disturb(length, 16);
    // If the faulty leader leaves only copying followers, they merge their keys. A write that was
    // not acknowledged may then remain in part, which the promises allow. No acknowledged one may
    // be lost.
    if (simulation_.await_serving() && merged_before_fault &&
        latest_merged_log() > *merged_before_fault) {
      run_.count("logs merged after the fault");
      cluster_.has_restarted_majority = true;
    }
    simulation_.settle();
    simulation_.probe();
    finish();
  }

  /// Disks are slow, clocks make small steps and flushes fail, amid the faults that lose no data.
  /// None of that may cost a replica.
  void play_routine() {
    simulation_.start_all();
    simulation_.await_serving();
    follow_wall_clocks(cluster_, true);
    workload_.choose_mixture();
    if (run_.chance(0.5)) {
      workload_.add_flushes();
    }
    trap_chance_ = 0.5;
    faults_ = {any_fault_without_loss(run_), any_fault_without_loss(run_)};
    const Millis length(2'000);
    for (std::size_t count = run_.below(3); count > 0; --count) {
      run_.world().after(run_.up_to(length / 2), [this] { step_clock_briefly(); });
    }
    if (run_.chance(0.6)) {
      run_.world().after(run_.up_to(length / 2), [this, length] { slow_disks_down(length / 2); });
    }
    disturb(length, 16);
    simulation_.settle();
    for (const Machine* const machine : cluster_.members()) {
      if (machine->server.refills != 0) {
        run_.fail(machine->node.name + " has refilled itself after a routine event");
      }
    }
    simulation_.probe();
    finish();
  }

  void play_change(Fault change) {
    simulation_.start_all();
    simulation_.await_serving();
    workload_.choose_mixture();
    const auto send_some = [this](Millis length) {
      for (int count = 0; count < 15; ++count) {
        run_.world().after(run_.up_to(length), [this] { workload_.send(); });
      }
    };
    send_some(Millis(20));
    run_.world().run_for(Millis(50));
    simulation_.await_serving();
    simulation_.faults().inject(change, cluster_.machine(run_.below(2)), {});
    Machine& victim = cluster_.any_member();
    bool has_struck = false;
    // The traffic is densest around the death, which follows some message of the change.
    cluster_.fabric().add_hook([&, left = static_cast<int>(10 + run_.below(120))](
                                   const Transmission& message) mutable {
      const bool is_step = message.type != MessageType::Status && message.type != MessageType::Log;
      if (is_step && --left == 9) {
        send_some(Millis(40));
      } else if (is_step && left == 0) {
        run_.world().after({}, [&] {
          cluster_.kill(victim, run_.chance(0.7));
          has_struck = true;
        });
      }
    });
    simulation_.await("the death", [&] { return has_struck; }, Millis(1));
    count_stage_of_change();
    run_.world().run_for(kTimeToLiveMax);
    for (const std::string& key : simulation_.clients().keys()) {
      await_write(key);
    }
    simulation_.start_all();
    simulation_.settle();
    finish();
  }

  void play_sites() {
    if (run_.chance(0.4)) {
      cluster_.ordering_datacenter.reset();
    }
    simulation_.start_all();
    simulation_.await_serving();
    cluster_.fabric().set_distance(run_.up_to(Millis(15)),
                                   run_.one_of<std::size_t>({2'000'000, 20'000'000}));
    workload_.choose_mixture();
    faults_ = {Fault::Scrub, any_fault_without_loss(run_)};
    const Millis length(600);
    if (run_.chance(0.4)) {
      run_.world().after(run_.up_to(length / 2), [this, cut = run_.up_to(length / 2)] {
        run_.count("cuts between the sites");
        for (std::size_t pair = 0; pair < 9; ++pair) {
          simulation_.faults().cut(cluster_.machine(pair / 3), cluster_.machine(3 + (pair % 3)),
                                   cut);
        }
      });
    }
    cluster_.fabric().add_hook(
        [this, left = 1 + run_.below(25)](const Transmission& message) mutable {
          const std::optional<LogFrame> frame =
              left != 0 && run_.now() < end_ ? message.log_frame() : std::nullopt;
          if (frame && !frame->header.more_receivers.empty() && --left == 0) {
            run_.count("relays killed");
            run_.world().after(run_.up_to(message.delay * 2), [this, relay = message.to] {
              cluster_.kill(cluster_.machine(relay), run_.chance(0.5));
            });
          }
        });
    disturb(length, 10);
    // Both sites must serve while the relay is still away.
    for (const std::size_t site : {0U, 1U}) {
      await_write(simulation_.clients().keys().front(), site);
    }
    simulation_.start_all();
    simulation_.settle();
    finish();
  }

 private:
  void finish() {
    simulation_.await_cleanup();
    simulation_.stop_all();
  }

  void count_stage_of_change() {
    std::string_view stage = "deaths before or after the change";
    for (const Machine* const machine : cluster_.members()) {
      const NodeState state = machine->saved_state().value_or(NodeState());
      if (!state.outgoing.empty()) {
        stage = state.members.list.version.generation == 1 ? "deaths during the early copy"
                                                           : "deaths after the switch";
      }
    }
    run_.count(stage);
  }

  void await_write(const std::string& key, std::size_t datacenter = 0) {
    const Clients::Request* request = nullptr;
    simulation_.await(
        "a write of " + key + " without the dead node",
        [&] {
          if (request == nullptr || !(request->is_open() || request->has_succeeded())) {
            Machine& machine = cluster_.any_member();
            request = machine.address.datacenter != datacenter
                          ? nullptr
                          : simulation_.clients().send(
                                machine, {.kind = Command::Kind::Append, .keys = {key}},
                                Consistency::DcQuorum);
          }
          return request != nullptr && request->has_succeeded();
        },
        Millis(10));
  }

  /// Two of these stay below kSmallStepsMax. The store's keys do not notice them.
  void step_clock_briefly() {
    Machine* const leader = run_.chance(0.6) ? cluster_.leader() : nullptr;
    Machine& machine = leader != nullptr ? *leader : cluster_.any_member();
    const auto step_ms = run_.one_of<std::int64_t>({1'200, 2'000});
    run_.trace("the clock of " + machine.node.name + " STEPS by " + std::to_string(step_ms));
    run_.count("small clock steps");
    machine.clock_offset_ms += step_ms;
    run_.world().after(run_.up_to(Millis(900)),
                       [&machine, step_ms] { machine.clock_offset_ms -= step_ms; });
  }

  void slow_disks_down(Millis duration) {
    const Millis fsync_time =
        cluster_.layout().settings.log.stall_timeout * run_.one_of({2, 3, 4}) / 3;
    const bool is_everywhere = run_.chance(0.7);
    for (Machine* const machine : cluster_.members()) {
      if (is_everywhere || run_.chance(0.4)) {
        run_.trace("the disk of " + machine->node.name + " is SLOW");
        machine->server.fsync_time = fsync_time;
        run_.world().after(duration, [machine] { machine->server.fsync_time = {}; });
      }
    }
  }

  /// Returns the ballot of the latest log that has begun with a merge, and that some member stores.
  Stamp latest_merged_log() {
    Stamp latest;
    for (const Machine* const machine : cluster_.members()) {
      const NodeState state = machine->saved_state().value_or(NodeState());
      for (const StoredReplica& stored : state.log.replicas) {
        latest = stored.config.is_merged ? std::max(latest, stored.config.ballot) : latest;
      }
    }
    return latest;
  }

  void add_existing_data() {
    History& history = simulation_.history();
    for (const std::string& key : simulation_.clients().keys()) {
      const bool differs = run_.chance(0.5);
      const std::vector<Elements> choices = {{history.new_element()}, {history.new_element()}, {}};
      std::vector<Elements> baselines;
      for (Machine* const owner : cluster_.owners_of(key)) {
        const Elements& value = baselines.emplace_back(choices[differs ? run_.below(3) : 0]);
        if (!value.empty()) {
          owner->server.image.entries[key] = {.expiry = kPersistent, .content = {value}};
        }
      }
      history.restart(key, std::move(baselines));
    }
  }

  void start_nodes() {
    for (Machine* const machine : cluster_.members()) {
      machine->clock_offset_ms = static_cast<std::int64_t>(run_.below(30));
    }
    Machine& late = cluster_.any_member();
    late.is_capable = run_.chance(0.9);
    simulation_.start_all();
    if (!late.is_capable) {
      run_.count("rings with an incapable member");
      run_.world().run_for(Millis(600));
      for (const Machine* const machine : cluster_.members()) {
        if (machine->process->routing().phase > Phase::Waiting) {
          run_.fail(machine->node.name + " has switched before all members could");
        }
      }
      cluster_.kill(late);
      late.is_capable = true;
      cluster_.start(late);
    }
    if (run_.chance(0.7)) {
      simulation_.await_serving();
    }
  }

  void choose_mixture() {
    workload_.choose_mixture();
    trap_chance_ = run_.one_of({0.0, 0.2, 0.5});
    faults_.clear();
    for (auto count = run_.one_of({1, 2, 3, 4, 6, 10}); count > 0; --count) {
      faults_.push_back(static_cast<Fault>(run_.below(kFaultCount)));
    }
  }

  /// Lets one node after the other allow logs, so that the ring switches amid requests and faults.
  void stage_switch() {
    choose_mixture();
    allow_logs_on_next();
    disturb(Millis(800), 12);
    // No node may lose its records while all clocks are slow, which only the operator can end.
    run_.world().after(Millis(5'000), [this] {
      for (Machine* const machine : cluster_.members()) {
        machine->clock_offset_ms = has_allowed_logs_ ? machine->clock_offset_ms : 0;
      }
    });
    simulation_.await("the last restart", [this] { return has_allowed_logs_; });
    simulation_.settle();
    run_.count("rings switched to logs under load");
  }

  void allow_logs_on_next() {
    const std::vector<Machine*> members = cluster_.members();
    const auto next = std::ranges::find_if(members, &Machine::withholds_logs);
    has_allowed_logs_ = next == members.end();
    if (has_allowed_logs_) {
      return;
    }
    if (cluster_.layout().keeps_records || cluster_.may_lose_data(**next)) {
      cluster_.kill(**next);
      (*next)->withholds_logs = false;
      run_.world().after(run_.up_to(Millis(50)),
                         [this, machine = *next] { cluster_.start(*machine); });
    } else if (cluster_.rack_count((*next)->address.datacenter) == 1) {
      has_allowed_logs_ = true;  // It cannot restart without a loss, so the ring gets no logs.
      return;
    }
    run_.world().after(Millis(50) + run_.up_to(Millis(250)), [this] { allow_logs_on_next(); });
  }

  void stage_compound_requests() {
    choose_mixture();
    workload_.begin_compound();
    run_.chance(0.6) ? stage_turmoil() : disturb(Millis(700), 12);
    workload_.end_compound();
    simulation_.settle();
    workload_.probe_watch();
  }

  /// Makes leaders change in dense traffic, so that replicas roll back and copy amid other faults.
  void stage_turmoil() {
    simulation_.await_serving();
    if (run_.chance(0.4)) {
      begin_noise();
    }
    faults_.push_back(run_.one_of({Fault::Isolation, Fault::NodeRestart, Fault::StoreDisconnect}));
    for (std::size_t count = run_.below(4); count > 0; --count) {
      run_.world().after(run_.up_to(kDuelLength), [this] { inject_fault(); });
    }
    const bool crashes_senders = cluster_.layout().sync_time.count() != 0 && run_.chance(0.5);
    duel(crashes_senders ? Trap{.fault = Fault::NodeRestart,
                                .fault_duration_max = Millis(run_.one_of({10, 300})),
                                .type = MessageType::Log,
                                .log_message = log::Message(log::Append{}).index()}
                         : random_trap(run_, any_fault(), true));
  }

  /// Lets two leaders compete for one key, while replicas restart just after a promise.
  void stage_rival_leaders() {
    const std::vector<Machine*> members = cluster_.members();
    const std::size_t one = run_.below(members.size());
    simulation_.faults().cut(*members[one], *members[(one + 1) % members.size()], kDuelLength);
    workload_.focus({Command::Kind::Append});
    duel({.fault = Fault::NodeRestart, .type = MessageType::Prepare, .is_reply = true});
  }

  /// Makes replicas lose a write for which they have voted, while it travels to the others.
  void stage_lost_votes() {
    workload_.focus({Command::Kind::Append, Command::Kind::Get, Command::Kind::Get});
    duel({.fault = Fault::StoreRestartEmpty, .type = MessageType::Accept, .hold_max = Millis(190)});
  }

  /// Springs the same trap again and again, in dense traffic.
  void duel(const Trap& trap) {
    end_ = run_.now() + kDuelLength;
    for (int count = 0; count < 5; ++count) {
      run_.world().after(run_.up_to(kDuelLength), [this, trap] { traps_.arm(trap, end_); });
    }
    for (int count = 0; count < 35; ++count) {
      run_.world().after(run_.up_to(kDuelLength), [this] { workload_.send(); });
    }
    run_to_end();
  }

  /// Restarts stores from snapshots whose keys have since been deleted and purged.
  void stage_resurrection() {
    Clients& clients = simulation_.clients();
    for (const Command::Kind kind : {Command::Kind::Set, Command::Kind::Delete}) {
      simulation_.await_serving();
      for (Machine* const machine : cluster_.members()) {
        simulation_.faults().take_snapshot(*machine);
      }
      for (const std::string& key : clients.keys()) {
        clients.send(cluster_.any_member(), {.kind = kind, .keys = {key}}, Consistency::DcQuorum);
      }
      run_.world().run_for(Millis(100));
    }
    simulation_.await_purge();
    simulation_.settle();
    run_.count("snapshots older than a purge");
    faults_.resize(1);
    faults_.insert(faults_.end(), {Fault::StoreRestartFromSnapshot, Fault::StoreRestartFromSnapshot,
                                   Fault::CutLink});
    disturb(Millis(1'500), 2);
  }

  /// Runs bursts of requests, and faults, for `length`. All faults have ended afterwards.
  void disturb(base::Micros length, int bursts) {
    end_ = run_.now() + length;
    begin_noise();
    for (Machine* const machine : cluster_.members()) {
      if (!machine->snapshot) {
        run_.world().after(run_.up_to(length),
                           [this, machine] { simulation_.faults().take_snapshot(*machine); });
      }
    }
    for (; bursts > 0; --bursts) {
      const base::Micros start = run_.up_to(length * 9 / 10);
      for (std::size_t count = 1 + run_.below(6); count > 0; --count) {
        run_.world().after(start + run_.up_to(Millis(run_.chance(0.7) ? 4 : 40)),
                           [this] { workload_.send(); });
      }
      if (run_.chance(trap_chance_)) {
        run_.world().after(start, [this] {
          traps_.arm(random_trap(run_, any_fault(), cluster_.expects_logs()), end_);
        });
      } else if (run_.chance(0.2)) {
        run_.world().after(start + run_.up_to(Millis(6)), [this] { inject_fault(); });
      }
    }
    for (std::size_t count = run_.below(6); count > 0; --count) {
      run_.world().after(run_.up_to(length), [this] { inject_fault(); });
    }
    run_to_end();
  }

  void begin_noise() {
    const double late_chance = run_.one_of({0.0, 0.0, 0.03, 0.2});
    cluster_.fabric().set_noise(late_chance, run_.one_of({0.0, 0.0, 0.0, 0.01, 0.01, 0.05}));
    const double stall_chance = run_.one_of({0.0, 0.0, 0.02, 0.1});
    for (Machine* const machine : cluster_.members()) {
      machine->server.stall_chance = stall_chance;
    }
  }

  void fail_over() {
    if (Engine* const engine = cluster_.any_member().engine()) {
      const std::string target = engine->report().ordering.datacenter == "dc0" ? "dc1" : "dc0";
      run_.trace("FAILOVER to " + target);
      run_.count("failovers", engine->command({OperatorCommand::Kind::Failover, target}) ? 1U : 0U);
    }
  }

  void run_to_end() {
    for (int count = 0; count < 3 && !cluster_.ordering_datacenter; ++count) {
      run_.world().after(run_.up_to(std::chrono::floor<base::Micros>(end_ - run_.now())),
                         [this] { fail_over(); });
    }
    run_.world().run_until(end_);
    cluster_.fabric().set_noise(0, 0);
    for (Machine* const machine : cluster_.members()) {
      machine->server.stall_chance = 0;
    }
    // Late messages arrive, and volatile keys expire.
    run_.world().run_for(kTimeToLiveMax);
  }

  Fault any_fault() {
    const Fault fault = faults_[run_.below(faults_.size())];
    const auto is_in_small_datacenter = [this](const Machine* machine) {
      return cluster_.rack_count(machine->address.datacenter) <= racks_min_;
    };
    const bool removes_node = fault == Fault::Leave || fault == Fault::Remove;
    return removes_node && std::ranges::any_of(cluster_.members(), is_in_small_datacenter)
               ? Fault::Scrub
               : fault;
  }

  void inject_fault() {
    const auto left = std::chrono::floor<base::Micros>(end_ - run_.now());
    const base::Micros duration = run_.up_to(Millis(run_.one_of({10, 100, 500, 3'000})));
    const Fault fault = any_fault();
    Machine* const leader = run_.chance(0.3) ? cluster_.leader() : nullptr;
    simulation_.faults().inject(fault, leader != nullptr ? *leader : cluster_.any_member(),
                                std::min(duration, left));
  }

  Run& run_;
  Simulation simulation_;
  Cluster& cluster_;
  Traps traps_;
  Workload workload_;
  std::vector<Fault> faults_;
  std::size_t racks_min_ = 0;  // No node leaves while a datacenter has only so many racks.
  double trap_chance_ = 0;
  bool has_allowed_logs_ = false;
  base::SteadyTime end_;
};

}  // namespace

std::string run_random(std::uint64_t seed, Statistics& statistics, Safeguard removed,
                       RingKind kind) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, removed, kind);
  layout.are_stores_nearly_full = seed % kSeedsPerNearlyFullRing == 0;
  if (seed % kSeedsPerSlowCopy == 1) {
    layout.piece_time = kSlowPieceTime;
    layout.split_chance = 0.5;
    layout.settings.log.kept_bytes_max = kKeptBytes;
  }
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play(kind);
  return run.violation();
}

std::string run_random_mistake(std::uint64_t seed, Statistics& statistics, Safeguard removed) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, removed, RingKind::Any);
  layout.settings.withholds_logs_for_test = false;
  if (layout.datacenters == std::vector<std::vector<std::size_t>>{{1}}) {
    layout.datacenters = {{1, 1, 1}};  // A ring of one has no members to mistake.
  }
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys)
      .play_mistake(static_cast<Mistake>(run.below(kMistakeCount)));
  return run.violation();
}

std::string run_random_fork(std::uint64_t seed, Statistics& statistics, Safeguard removed) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, removed, RingKind::Any);
  layout.settings.withholds_logs_for_test = false;
  layout.keeps_records = true;
  std::vector<std::size_t>& racks = layout.datacenters.front();
  racks.resize(std::max<std::size_t>(racks.size(), 3), 1);
  const auto fork = static_cast<Fork>(run.below(kForkCount));
  if (fork == Fork::DrillWithFailover) {
    layout.datacenters = {{1, 1, 1}, std::vector<std::size_t>(1 + run.below(3), 1)};
    layout.settings.options.ordering_datacenter = "dc0";
  }
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play_fork(fork);
  return run.violation();
}

std::string run_random_doubt(std::uint64_t seed, Statistics& statistics) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, Safeguard::None, RingKind::Any);
  layout.settings.withholds_logs_for_test = false;
  layout.keeps_records = true;
  for (std::vector<std::size_t>& racks : layout.datacenters) {
    racks.resize(std::max<std::size_t>(racks.size(), 3), 1);
  }
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play_doubt();
  return run.violation();
}

std::string run_random_routine(std::uint64_t seed, Statistics& statistics) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, Safeguard::None, RingKind::Any);
  layout.settings.withholds_logs_for_test = false;
  layout.keeps_records = true;
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play_routine();
  return run.violation();
}

std::string run_random_flushes(std::uint64_t seed, Statistics& statistics, Safeguard removed) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, removed, RingKind::Any);
  const std::size_t kind = run.below(10);
  const auto racks = run.one_of<std::size_t>({2, 3, 3, 3, 3, 3, 4, 5});
  layout.datacenters = {std::vector<std::size_t>(kind < 2 ? 3 : racks, 1)};
  layout.settings.options.ordering_datacenter = {};
  layout.settings.withholds_logs_for_test = false;
  layout.keeps_records = layout.keeps_records || kind < 4;
  layout.has_databases = true;
  std::vector<std::string> keys = random_keys(run);
  std::ranges::transform(keys, keys.begin(), name_in_database);
  RandomRun random(run, std::move(layout), keys);
  if (kind == 0) {
    random.play_fork(Fork::DrillWithFlush);
  } else if (kind == 1) {
    random.play_doubt();
  } else if (kind < 4) {
    random.play_routine();
  } else {
    random.play(RingKind::Any);
  }
  return run.violation();
}

std::string run_random_change(std::uint64_t seed, Statistics& statistics) {
  Run run(seed, statistics);
  const Fault change =
      run.one_of({Fault::Join, Fault::Join, Fault::Leave, Fault::Leave, Fault::NewRack});
  // The machines 0 and 1 share a rack if one of them leaves.
  Layout layout{.datacenters = {{change == Fault::Leave ? 2U : 1U, run.chance(0.2) ? 2U : 1U, 1}},
                .stores_reorder = run.chance(0.5),
                .has_databases = run.chance(0.7)};
  std::vector<std::string> keys = random_keys(run);
  if (layout.has_databases) {
    std::ranges::transform(keys, keys.begin(), name_in_database);
  }
  RandomRun(run, std::move(layout), keys).play_change(change);
  return run.violation();
}

std::string run_random_sites(std::uint64_t seed, Statistics& statistics) {
  Run run(seed, statistics);
  Layout layout{.datacenters = {{1, 1, 1}, {1, 1, 1}}, .stores_reorder = run.chance(0.5)};
  layout.settings.options.ordering_datacenter = "dc0";
  layout.settings.options.orders_remote_writes = true;
  shrink_some_limits(run, layout.settings.log);
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play_sites();
  return run.violation();
}

std::string run_random_sparse(std::uint64_t seed, Statistics& statistics) {
  Run run(seed, statistics);
  Layout layout = random_layout(run, Safeguard::None, RingKind::Any);
  for (std::vector<std::size_t>& racks : layout.datacenters) {
    std::ranges::fill(racks, 3);
  }
  layout.members_max = 16;
  layout.has_even_tokens = run.chance(0.8);
  layout.settings.distant_statuses = 1;
  const std::vector<std::string> keys = random_keys(run);
  RandomRun(run, std::move(layout), keys).play(RingKind::Any);
  return run.violation();
}

}  // namespace kvferry::convergence::sim
