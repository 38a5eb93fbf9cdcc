#include "tests/sim/log/node.h"

#include <algorithm>
#include <set>
#include <utility>

namespace kvferry::convergence::log::sim {
namespace {

using base::Micros;
using base::Millis;

constexpr Millis kTickInterval{25};
constexpr Micros kStoreLatencyMax{400};
constexpr Millis kStoreStallMax{150};
constexpr Millis kKeyCopyTimeMax{6};
constexpr std::int64_t kUnixMsAtStart = 1'700'000'000'000;

}  // namespace

Node::Node(Cluster& cluster, Seat seat) : cluster_(cluster), seat_(seat) {
  disk_.marks.standing = Standing::Current;
}

Now Node::now() const {
  const base::SteadyTime steady = cluster_.world().now();
  const std::int64_t elapsed_ms = std::chrono::floor<Millis>(steady.time_since_epoch()).count();
  return {.steady = steady, .unix_ms = kUnixMsAtStart + elapsed_ms + clock_offset_ms};
}

void Node::start() {
  cluster_.trace(seat_, "STARTS");
  const Tuning& tuning = cluster_.plan().tuning;
  Storage& storage = *this;
  Outbox& outbox = *this;
  if (seat_ != cluster_.outsider()) {
    replica_.emplace(ReplicaSetup{.group = cluster_.group(),
                                  .self = seat_,
                                  .tuning = tuning,
                                  .marks = disk_.marks,
                                  .seed = cluster_.world().random()},
                     storage, outbox, now());
  }
  submitter_.emplace(cluster_.group(), tuning, outbox,
                     SubmissionId{id_of(seat_), cluster_.world().random() / 2});
  tick();
}

void Node::kill() {
  cluster_.trace(seat_, "IS KILLED");
  count_events();
  ++life_;
  replica_.reset();
  submitter_.reset();
  overdue_.clear();
  is_step_due_ = false;
  for (const auto& [number, done] : std::exchange(handlers_, {})) {
    done({.kind = Outcome::Kind::Unknown});
  }
}

void Node::thaw() {
  --freezes_;
  for (Task& task : std::exchange(overdue_, {})) {
    run(std::move(task));
  }
}

void Node::lose_store(Disk disk) {
  cluster_.trace(seat_, "LOSES ITS STORE");
  disk_ = std::move(disk);
  disk_.marks = {};
}

void Node::count_events() {
  const Counters counters = replica_ ? replica_->counters() : Counters{};
  cluster_.count("elections won", counters.elections_won);
  cluster_.count("handovers", counters.handovers);
  cluster_.count("rollbacks", counters.rollbacks);
  cluster_.count("copies", counters.copies);
  cluster_.count("fetches during a replay", counters.copy_fetches);
  cluster_.count("pauses for a copy", counters.copy_pauses);
  cluster_.count("retries answered from the tail", counters.stored_replies);
  cluster_.count("gaps", counters.gaps);
}

void Node::after(Micros delay, Task task) {
  cluster_.world().after(delay, [this, life = life_, task = std::move(task)] {
    if (life == life_) {
      task();
    }
  });
}

void Node::run(Task task) {
  if (freezes_ != 0) {
    overdue_.push_back(std::move(task));
    return;
  }
  task();
  if (!std::exchange(is_step_due_, true)) {
    after(Micros(30), [this] { step(); });
  }
}

void Node::step() {
  is_step_due_ = false;
  if (freezes_ != 0) {
    return;
  }
  if (replica_) {
    replica_->step(now());
    if (replica_->is_leader()) {
      cluster_.check_leader(seat_, replica_->marks().term);
    }
  }
  if (submitter_) {
    submitter_->step(now(), replica_ ? replica_->confirmed_term() : 0);
  }
}

void Node::tick() {
  run([this] { after(kTickInterval, [this] { tick(); }); });
}

void Node::submit(const Batch& batch, std::function<void(const Outcome&)> done) {
  if (!is_running()) {
    done({.kind = Outcome::Kind::NotExecuted});
    return;
  }
  const std::uint64_t number = next_handler_++;
  handlers_[number] = std::move(done);
  run([this, batch, number] {
    const auto finish = [this, number](Outcome&& outcome) {
      handlers_.extract(number).mapped()(outcome);
    };
    if (submitter_) {
      submitter_->submit(batch, finish, now());
    }
  });
}

void Node::receive(Seat from, Message message) {
  if (!is_running()) {
    return;
  }
  run([this, from, message = std::move(message)]() mutable {
    if (auto* const answer = std::get_if<Answer>(&message); answer != nullptr && submitter_) {
      submitter_->on_answer(std::move(*answer));
    } else if (auto* const news = std::get_if<LeaderNews>(&message);
               news != nullptr && submitter_) {
      submitter_->on_news(*news);
    } else if (replica_) {
      replica_->on_message(id_of(from), std::move(message), now());
    }
  });
}

void Node::on_node_down(Seat seat) {
  if (Replica* const own = replica()) {
    run([this, own, seat] { own->on_node_down(id_of(seat), now()); });
  }
}

void Node::enqueue(std::function<StorageResult()> operation) {
  kvferry::sim::World& world = cluster_.world();
  const auto delay_after = [this, &world](base::SteadyTime& last) {
    const Micros most = world.chance(stall_chance) ? kStoreStallMax : kStoreLatencyMax;
    last = std::max(last, world.now() + world.between({}, most));
    return std::chrono::ceil<Micros>(last - world.now());
  };
  after(delay_after(executed_at_), [this, delay_after, operation = std::move(operation)] {
    after(delay_after(completed_at_),
          [this, result = operation()] { run([this, result] { replica()->on_stored(result); }); });
  });
}

void Node::store(const Marks& marks) {
  const Standing before = std::exchange(disk_.marks, marks).standing;
  if (cluster_.plan().neglect == Neglect::StoringThatItCopies &&
      marks.standing == Standing::Copying) {
    disk_.marks.standing = before;
  } else {
    cluster_.check_disk(seat_, disk_);
  }
}

void Node::execute(std::string_view requests, const Version& version, const Marks& marks) {
  enqueue([this, requests = std::string(requests), version, marks] {
    StorageResult result = disk_.execute(requests, version);
    store(marks);
    return result;
  });
}

void Node::read(std::string_view requests) {
  enqueue([this, requests = std::string(requests)] { return disk_.execute(requests, {}); });
}

void Node::apply(std::span<const Entry> entries, const Marks& marks) {
  enqueue([this, entries = std::vector(entries.begin(), entries.end()), marks] {
    for (const Entry& entry : entries) {
      disk_.apply(entry);
    }
    store(marks);
    return StorageResult{};
  });
}

void Node::inspect(std::span<const std::string> keys) {
  enqueue([this, keys = std::vector(keys.begin(), keys.end())] {
    StorageResult result;
    for (const std::string& key : keys) {
      result.versions.push_back(disk_.find(key).version);
    }
    return result;
  });
}

void Node::copy_all(NodeId source) {
  const Disk& other = cluster_.node(source - id_of(0)).disk();
  std::set<std::string> keys;
  for (const Disk* const disk : {&std::as_const(disk_), &other}) {
    for (const auto& [key, version] : disk->versions()) {
      const auto order = disk_.find(key).version <=> other.find(key).version;
      if (std::is_lt(order) ||
          (std::is_gt(order) && cluster_.plan().neglect != Neglect::CopyingHigherVersions)) {
        keys.insert(key);
      }
    }
  }
  copy_keys(source, std::vector(keys.begin(), keys.end()));
}

void Node::copy_keys(NodeId source, std::span<const std::string> keys) {
  copy_next(source - id_of(0), {keys.begin(), keys.end()});
}

void Node::copy_next(Seat source, std::vector<std::string> keys) {
  const Micros delay = cluster_.world().between({}, kKeyCopyTimeMax);
  after(delay, [this, source, keys = std::move(keys)]() mutable {
    const bool is_reachable = cluster_.node(source).is_running() &&
                              !cluster_.is_cut(seat_, source) && !cluster_.is_cut(source, seat_);
    if (keys.empty() || !is_reachable) {
      run([this, is_reachable] { replica()->on_copied(is_reachable); });
      return;
    }
    std::swap(keys[cluster_.world().below(keys.size())], keys.back());
    disk_.install(keys.back(), cluster_.node(source).disk().find(keys.back()));
    cluster_.count("keys copied");
    keys.pop_back();
    copy_next(source, std::move(keys));
  });
}

}  // namespace kvferry::convergence::log::sim
