#include "tests/sim/convergence/mistakes.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "ring/engine/state/layout.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;
using CommandKind = OperatorCommand::Kind;

/// No request of the ring under test writes such an element, so the history notices one.
constexpr Element kForeignElements = 1'000'000;
constexpr std::int64_t kForeignClockLeadMs = 600'000;
constexpr Millis kOutsiderRequestInterval{120};

std::string member_name(const Machine& machine) {
  return name_of(entry_of(machine.node));
}

std::map<std::string, Entry> values_in(const StoreImage& image) {
  std::map<std::string, Entry> values = image.entries;
  std::erase_if(values, [](const auto& one) { return !one.second.is_present(); });
  return values;
}

}  // namespace

std::vector<StoreImage> make_foreign_stores(Run& run, Simulation& simulation, ForeignRing foreign) {
  Statistics ignored;
  Run other_run(run.world().random(), ignored);
  Layout layout = simulation.cluster().layout();
  layout.datacenters.clear();
  layout.keeps_records = true;
  layout.settings.removed_for_test = Safeguard::None;
  layout.settings.withholds_logs_for_test = false;
  Simulation other(other_run, layout, simulation.clients().keys());
  for (const Machine* const member : simulation.cluster().members()) {
    Machine& twin = other.cluster().add_machine(member->address.datacenter, member->node.rack,
                                                member->node.tokens.front().magnitude);
    twin.node.name = (foreign.had_same_hosts ? "" : "staging-") + member->node.name;
    twin.clock_offset_ms = kForeignClockLeadMs;
  }
  other.start_all();
  other.await_serving();
  if (foreign.was_flushed) {
    other.clients().flush(other.cluster().any_member());
    other_run.world().run_for(Millis(60));
    other.await_serving();
  }
  for (const std::string& key : other.clients().keys()) {
    other.clients().send(other.cluster().any_member(), {.kind = Command::Kind::Set, .keys = {key}},
                         ring::Consistency::DcEachSafeQuorum);
  }
  other_run.world().run_for(Millis(100));
  other.stop_all();
  if (other_run.has_failed()) {
    run.fail("in the other ring, " + other_run.violation());
  }
  std::vector<StoreImage> images;
  for (const Machine* const machine : other.cluster().members()) {
    for (auto& [key, entry] : images.emplace_back(machine->server.image).entries) {
      for (Element& element : entry.content.elements) {
        element += kForeignElements;
      }
    }
    if (!foreign.has_id) {
      images.back().use_earlier_format(false);
    }
  }
  return images;
}

MemberList latest_list(Cluster& cluster) {
  MemberList latest;
  for (const Machine* const machine : cluster.members()) {
    const std::optional<NodeState> state = machine->saved_state();
    if (state && state->members.list.version > latest.version) {
      latest = state->members.list;
    }
  }
  return latest;
}

void check_lists(Run& run, Cluster& cluster) {
  const MemberList list = latest_list(cluster);
  const std::vector<Machine*> members = cluster.members();
  for (const Machine* const member : members) {
    const ListedMember* const listed = list.find_present(member->id);
    if (listed == nullptr || listed->address != member->node.name) {
      run.fail(member->node.name + " is not in the list of members");
    }
    if (member->engine() != nullptr &&
        member->engine()->report().generation != list.version.generation) {
      run.fail(member->node.name + " does not have the latest list of members");
    }
  }
  if (std::ranges::count(list.members, false, &ListedMember::has_left) != std::ssize(members)) {
    run.fail("the list has a member that does not exist");
  }
}

bool Mistakes::make(Mistake mistake, Machine& machine) {
  // A host whose seeds name nobody cannot know that it is not a ring of its own.
  if (cluster_.changing_member != nullptr || cluster_.members().size() == 1) {
    return false;
  }
  run_.trace("OPERATOR makes mistake " + std::to_string(static_cast<int>(mistake)) + " with " +
             machine.node.name);
  switch (mistake) {
    case Mistake::ForeignStore:
    case Mistake::SwappedStore:
      return use_foreign_store(machine, mistake == Mistake::ForeignStore);
    case Mistake::ForeignReplacement:
    case Mistake::ReplacedHostReturns:
      return replace(machine, mistake == Mistake::ForeignReplacement);
    case Mistake::Stranger:
      start_outsider(machine, foreign_store_for(machine));
      return true;
    case Mistake::EmptyTwin:
    case Mistake::CopiedTwin:
      start_outsider(machine, mistake == Mistake::EmptyTwin ? StoreImage() : machine.server.image);
      return true;
    case Mistake::SeedTypo:
      mistype_seeds(machine);
      return true;
    case Mistake::StaleSeeds:
    case Mistake::RivalChanges:
      return add_nodes(machine, mistake == Mistake::StaleSeeds ? 1 : 2);
    case Mistake::RemoveAnyMember:
    case Mistake::LeaveAtAnyTime:
      return take_out(machine, mistake == Mistake::LeaveAtAnyTime);
    case Mistake::ReplaceAnyMember:
      return replace_any(machine);
    case Mistake::OtherOrdering:
    case Mistake::RackTypo:
    case Mistake::OtherHashTag:
      return restart_with_wrong_file(machine, mistake);
    case Mistake::LowItemLimit:
      lower_item_limit(machine);
      return true;
    case Mistake::FatalKey:
      make_key_fatal(machine);
      return true;
  }
  return false;
}

void Mistakes::correct() {
  is_over_ = true;
  if (correction_) {
    run_.trace("OPERATOR corrects the mistake");
    std::exchange(correction_, {})();
    if (!cluster_.has_planned_change) {
      cluster_.changing_member = nullptr;
    }
  }
}

StoreImage Mistakes::foreign_store_for(const Machine& machine) {
  const std::vector<Machine*> members = cluster_.members();
  const std::vector<StoreImage> images = make_foreign_stores(run_, simulation_,
                                                             {.has_id = run_.chance(0.75),
                                                              .was_flushed = run_.chance(0.5),
                                                              .had_same_hosts = run_.chance(0.5)});
  const auto own = static_cast<std::size_t>(std::ranges::find(members, &machine) - members.begin());
  foreign_ = images.at(run_.chance(0.8) ? own : run_.below(images.size()));
  foreign_.is_intact = run_.chance(0.5);
  return foreign_;
}

void Mistakes::check_unchanged(const Machine& machine) {
  const RingId id = parse_node_state(foreign_.state)->members.ring_id();
  // A store with neither an id nor a record is an empty one, which the ring may use.
  if (id == 0 && foreign_.entries.empty()) {
    return;
  }
  if (values_in(machine.server.image) != values_in(foreign_) ||
      parse_node_state(machine.server.image.state)->members.ring_id() != id) {
    run_.fail("the foreign store of " + machine.node.name + " was changed");
  }
}

/// A member that has lost its store joins the other ring if the foreign store is the only one that
/// it can reach. `status` then names it too, and the operator empties it.
void Mistakes::empty_followers_of_foreign_store() {
  const RingId id = parse_node_state(foreign_.state)->members.ring_id();
  for (Machine* const member : cluster_.members()) {
    const std::optional<NodeState> state = member->saved_state();
    if (id != 0 && member->has_lost_data && state && state->members.ring_id() == id) {
      run_.count("empty nodes that joined a foreign store");
      cluster_.kill(*member);
      cluster_.restart_store(*member, {});
      cluster_.start(*member);
    }
  }
}

bool Mistakes::use_foreign_store(Machine& machine, bool restarts_node) {
  if (!cluster_.layout().keeps_records || !cluster_.may_lose_data(machine)) {
    return false;
  }
  if (restarts_node) {
    cluster_.kill(machine, run_.chance(0.5));
  }
  cluster_.restart_store(machine, foreign_store_for(machine));
  machine.server.image.is_intact = restarts_node && foreign_.is_intact;
  machine.has_foreign_store = machine.has_lost_data = true;
  machine.snapshot.reset();
  cluster_.changing_member = &machine;
  cluster_.start(machine);
  correction_ = [this, &machine] {
    check_unchanged(machine);
    cluster_.kill(machine);
    cluster_.restart_store(machine, {});
    machine.has_foreign_store = false;
    cluster_.start(machine);
    empty_followers_of_foreign_store();
  };
  return true;
}

/// The new host's seeds name the present members, and no other host's seeds name it.
Machine& Mistakes::add_newcomer(const Machine& like, bool has_same_name) {
  const bool has_new_rack = !has_same_name && run_.chance(0.5);
  Machine& newcomer =
      cluster_.add_machine(like.address.datacenter,
                           has_new_rack ? "new" + std::to_string(run_.below(1000)) : like.node.rack,
                           has_same_name ? like.node.tokens.front().magnitude : 0);
  newcomer.is_listed = false;
  newcomer.is_outsider = true;
  return newcomer;
}

void Mistakes::send_requests_to(Machine& outsider) {
  if (is_over_) {
    return;
  }
  const std::vector<std::string>& keys = simulation_.clients().keys();
  const std::string& key = keys[run_.below(keys.size())];
  const Command::Kind kind = run_.chance(0.7) ? Command::Kind::Append : Command::Kind::Get;
  if (!is_volatile(key)) {
    simulation_.clients().send(outsider, {.kind = kind, .keys = {key}},
                               ring::Consistency::DcQuorum);
  }
  run_.world().after(run_.up_to(2 * kOutsiderRequestInterval),
                     [this, &outsider] { send_requests_to(outsider); });
}

void Mistakes::retire(Machine& machine) {
  cluster_.kill(machine);
  machine.is_retired = true;
  machine.is_listed = false;
}

void Mistakes::announce_all() {
  for (Machine* const member : cluster_.members()) {
    run_.world().after(run_.up_to(Millis(200)), [this, member] { cluster_.announce(*member); });
  }
}

void Mistakes::start_outsider(const Machine& like, StoreImage image) {
  const bool is_foreign = image.state == foreign_.state && !image.state.empty();
  Machine& outsider = add_newcomer(like, !is_foreign || run_.chance(0.8));
  outsider.has_foreign_store = is_foreign;
  outsider.server.image = std::move(image);
  outsider.server.image.is_intact = outsider.server.image.is_intact && is_foreign;
  cluster_.start(outsider);
  send_requests_to(outsider);
  correction_ = [this, &outsider] {
    if (outsider.has_foreign_store) {
      check_unchanged(outsider);
    }
    retire(outsider);
  };
}

void Mistakes::mistype_seeds(Machine& machine) {
  std::vector<ring::RingNode> seeds;
  for (const Machine* const member : cluster_.members()) {
    if (member != &machine) {
      seeds.push_back(member->node);
    }
  }
  ring::RingNode& seed = seeds[run_.below(seeds.size())];
  switch (run_.below(4)) {
    case 0:
      seed.rack += "x";
      break;
    case 1:
      ++seed.tokens.front().magnitude;
      break;
    case 2:
      seed.name = run_.chance(0.5) ? "nowhere" : cluster_.any_member().node.name;
      break;
    default:
      seeds.push_back({.datacenter = "dc0", .rack = "typo", .tokens = {{}}, .name = "nowhere"});
  }
  machine.seeds = std::move(seeds);
  cluster_.announce(machine);
  correction_ = [this, &machine] {
    machine.seeds.reset();
    cluster_.announce(machine);
  };
}

bool Mistakes::restart_with_wrong_file(Machine& machine, Mistake mistake) {
  if (!cluster_.layout().keeps_records && !cluster_.may_lose_data(machine)) {
    return false;
  }
  cluster_.kill(machine, run_.chance(0.5));
  machine.has_lost_data = machine.has_lost_data || !cluster_.layout().keeps_records;
  cluster_.changing_member = &machine;
  if (mistake != Mistake::RackTypo) {
    const std::string hash_tag = machine.hash_tag;
    if (mistake == Mistake::OtherOrdering) {
      machine.ordering_in_file = "dc1";
    } else {
      machine.hash_tag = "[]";
    }
    cluster_.start(machine);
    correction_ = [this, &machine, hash_tag] {
      cluster_.kill(machine);
      machine.ordering_in_file.reset();
      machine.hash_tag = hash_tag;
      cluster_.start(machine);
    };
    return true;
  }
  Machine& renamed = add_newcomer(machine, true);
  renamed.node.rack += "x";
  renamed.node.name = machine.node.name;
  renamed.id = id_of(renamed.node);
  renamed.server.image = machine.server.image;
  renamed.is_listed = true;
  machine.may_start = false;
  cluster_.start(renamed);
  announce_all();
  correction_ = [this, &machine, &renamed] {
    retire(renamed);
    machine.may_start = true;
    cluster_.start(machine);
    announce_all();
  };
  return true;
}

void Mistakes::lower_item_limit(Machine& machine) {
  // A store reports its limit when it opens.
  const auto set_limit = [&machine](std::uint64_t bytes) {
    machine.server.limits.item_bytes_max = bytes;
    if (machine.process != nullptr) {
      machine.process->store().disconnect();
    }
  };
  run_.count("item limits lowered");
  set_limit(run_.one_of<std::uint64_t>({1, 40, 50}));
  correction_ = [this, set_limit] {
    set_limit(0);
    run_.world().run_for(2 * cluster_.layout().settings.status_interval);
  };
}

void Mistakes::make_key_fatal(const Machine& machine) {
  const std::vector<std::string>& keys = simulation_.clients().keys();
  const std::string& key = keys[run_.below(keys.size())];
  const bool breaks_all = run_.chance(0.5);
  for (Machine* const member : cluster_.members()) {
    if (breaks_all || member == &machine) {
      member->server.limits.fatal_key = key;
    }
  }
  correction_ = [this] {
    for (Machine* const member : cluster_.members()) {
      member->server.limits.fatal_key.clear();
      run_.count("connections broken by a request", member->server.limits.broken_connections);
    }
  };
}

void Mistakes::command(Machine& machine, const OperatorCommand& command) {
  if (Engine* const engine = machine.engine()) {
    const base::Result<void> result = engine->command(command);
    run_.trace("OPERATOR commands " + machine.node.name + ": " +
               (result ? "accepted" : result.error().text()));
    run_.count(result ? "commands accepted" : "commands refused");
  }
}

bool Mistakes::is_listed_at_own_address(const Machine& machine) {
  const MemberList list = latest_list(cluster_);
  const ListedMember* const listed = list.find_present(machine.id);
  return listed != nullptr && listed->address == machine.node.name &&
         listed->entry.member_state == MemberState::Member;
}

/// Waits until no node has a request or an accepted list left that could still change the members.
void Mistakes::await_decisions() {
  simulation_.await("the end of all changes", [this] {
    const ListVersion latest = latest_list(cluster_).version;
    return std::ranges::all_of(cluster_.members(), [&](const Machine* member) {
      const std::optional<NodeState> state = member->saved_state();
      return member->engine() != nullptr && !member->engine()->has_requested_changes() && state &&
             !state->members.accepted.exists() && state->members.list.version == latest;
    });
  });
}

/// The operator replaces a dead member correctly, by seeds or by command, apart from the mistake.
bool Mistakes::replace(Machine& machine, bool has_foreign_store) {
  if (!cluster_.may_lose_data(machine) || (has_foreign_store && !cluster_.layout().keeps_records)) {
    return false;
  }
  StoreImage image = has_foreign_store ? foreign_store_for(machine) : StoreImage();
  cluster_.kill(machine, run_.chance(0.5));
  Machine& successor = add_newcomer(machine, true);
  successor.server.image = std::move(image);
  successor.has_foreign_store = has_foreign_store;
  successor.has_lost_data = successor.is_listed = machine.is_outsider = true;
  successor.is_outsider = machine.is_listed = machine.may_start = false;
  cluster_.changing_member = &successor;
  cluster_.start(successor);
  announce_all();
  const auto boot_when_replaced = std::make_shared<std::function<void()>>();
  *boot_when_replaced = [this, &machine, &successor, again = std::weak_ptr(boot_when_replaced)] {
    if (is_over_) {
      return;
    }
    if (!is_listed_at_own_address(successor) && run_.chance(0.9)) {
      run_.world().after(Millis(40), [next = again.lock()] { (*next)(); });
      return;
    }
    run_.count("replaced hosts that returned");
    machine.may_start = true;
    cluster_.start(machine);
    send_requests_to(machine);
  };
  if (!has_foreign_store) {
    (*boot_when_replaced)();
  }
  correction_ = [this, &machine, &successor] {
    if (std::exchange(successor.has_foreign_store, false)) {
      check_unchanged(successor);
      cluster_.kill(successor);
      cluster_.restart_store(successor, {});
      cluster_.start(successor);
    }
    // A host that was replaced must not keep the ring from serving.
    if (is_listed_at_own_address(successor) && machine.process != nullptr) {
      cluster_.changing_member = nullptr;
      simulation_.await_serving();
    }
    retire(machine);
    simulation_.await("the replacement", [&] { return successor.is_whole(); });
  };
  return true;
}

bool Mistakes::add_nodes(Machine& machine, int count) {
  if (!std::ranges::all_of(cluster_.members(), &Machine::is_whole)) {
    return false;
  }
  std::vector<Machine*> newcomers;
  for (int i = 0; i < count; ++i) {
    Machine& newcomer = *newcomers.emplace_back(&add_newcomer(machine, false));
    cluster_.start(newcomer);
    send_requests_to(newcomer);
    command(i == 0 ? machine : cluster_.any_member(),
            {.kind = CommandKind::Add, .seed = newcomer.node});
  }
  cluster_.changing_member = newcomers.front();
  cluster_.forbids_data_loss = true;
  correction_ = [this, newcomers] {
    await_decisions();
    for (Machine* const newcomer : newcomers) {
      newcomer->is_outsider = !is_listed_at_own_address(*newcomer);
      run_.count("nodes added by command", newcomer->is_outsider ? 0 : 1);
      if (newcomer->is_outsider) {
        retire(*newcomer);
      }
    }
    simulation_.await("the handover to new nodes", [this] {
      return std::ranges::all_of(cluster_.members(), [](const Machine* member) {
        return member->is_whole() && member->saved_state()->outgoing.empty();
      });
    });
    cluster_.forbids_data_loss = false;
  };
  return true;
}

bool Mistakes::take_out(Machine& machine, bool leaves) {
  const auto is_neighbor = [&](const Machine* other) {
    return other != &machine && other->address.datacenter == machine.address.datacenter;
  };
  // Without its last node, a datacenter's clients would have no promise that the history knows.
  if (leaves && std::ranges::none_of(cluster_.members(), is_neighbor)) {
    return false;
  }
  cluster_.changing_member = &machine;
  cluster_.forbids_data_loss = true;
  if (!leaves && run_.chance(0.7)) {
    simulation_.faults().inject(run_.chance(0.5) ? Fault::Isolation : Fault::Split, machine,
                                Millis(900));
  }
  Machine& commanded = leaves ? machine : cluster_.any_member();
  // The member that is removed may as well be on the larger side.
  Machine& subject = leaves || &commanded != &machine ? machine : cluster_.any_member();
  cluster_.changing_member = &subject;
  run_.world().after(run_.up_to(Millis(leaves ? 1 : 700)), [this, &commanded, &subject, leaves] {
    if (!is_over_) {
      command(commanded, {.kind = leaves ? CommandKind::Leave : CommandKind::Remove,
                          .node = member_name(subject)});
    }
  });
  correction_ = [this, &subject] {
    await_decisions();
    run_.count("live members taken out", is_listed_at_own_address(subject) ? 0 : 1);
    simulation_.await("the return of the member", [&] {
      command(subject, {.kind = CommandKind::Join});
      return is_listed_at_own_address(subject) && !subject.engine()->has_requested_changes();
    });
    await_decisions();
    simulation_.await("the handover to the member", [this] {
      return std::ranges::all_of(cluster_.members(), [](const Machine* member) {
        return member->is_whole() && member->saved_state()->outgoing.empty();
      });
    });
    cluster_.forbids_data_loss = false;
  };
  return true;
}

bool Mistakes::replace_any(Machine& machine) {
  Machine& successor = add_newcomer(machine, true);
  cluster_.changing_member = &machine;
  cluster_.forbids_data_loss = machine.may_be_replaced = true;
  cluster_.start(successor);
  send_requests_to(successor);
  if (run_.chance(0.8)) {
    simulation_.faults().inject(run_.chance(0.5) ? Fault::Isolation : Fault::Split, machine,
                                Millis(900));
  }
  run_.world().after(run_.up_to(Millis(700)), [this, &successor] {
    if (!is_over_) {
      command(cluster_.any_member(), {.kind = CommandKind::Add, .seed = successor.node});
    }
  });
  correction_ = [this, &machine, &successor] {
    await_decisions();
    const bool is_replaced = is_listed_at_own_address(successor);
    run_.count("live members replaced", is_replaced ? 1 : 0);
    successor.is_outsider = !is_replaced;
    machine.may_be_replaced = false;
    retire(is_replaced ? machine : successor);
    if (is_replaced) {
      successor.is_listed = true;
      announce_all();
      simulation_.await("the replacement", [&] { return successor.is_whole(); });
    }
    cluster_.forbids_data_loss = false;
  };
  return true;
}

}  // namespace kvferry::convergence::sim
