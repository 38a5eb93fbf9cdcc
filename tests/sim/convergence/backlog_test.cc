// A replica heals while clients keep changing keys whose copy takes long, in stores with a memory
// limit.
#include <algorithm>
#include <array>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/model/backup.h"
#include "tests/sim/convergence/describe.h"
#include "tests/sim/convergence/log_stage.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::sim::backlog_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

constexpr Millis kRequestInterval{20};
constexpr Millis kMeasureInterval{250};
constexpr std::size_t kOpenRequestsMax = 12;
constexpr std::size_t kBacklogPieceBytes = 16;
/// A simulated reply has whole values. This makes the effects the larger part of an entry.
constexpr std::size_t kNoteBytes = 1'000;
/// It holds about five entries, which is fewer than the clients write during one copy.
constexpr std::size_t kSmallTailBytes = 8'000;
constexpr std::size_t kAmpleKeptBytes = 10'000'000;

enum class Event : std::uint8_t {
  // The leader and one follower stay intact during these, so all their requests must succeed.
  Absence,
  Replacement,
  ReceiverKilled,
  Backup,
  // Requests may fail during these, but not because a store is full.
  SourceKilled,
  LeaderStalls,
  LeaderStoreDies,
  NewMember,
};
constexpr std::array<std::string_view, 8> kEventNames = {
    "absences",       "replacements",    "receivers killed",     "backups",
    "sources killed", "leaders stalled", "leaders' stores dead", "new members"};

/// The stores' memory, relative to the data.
struct Memory {
  unsigned used_percent = 0;
  std::optional<unsigned> spare_percent{};  // It is set for a managed store.
};
constexpr Memory kAmpleHost{75, 120};
constexpr Memory kAmpleLimit{30};
constexpr Memory kSmallHost{75, 20};
constexpr Memory kSmallLimit{75};

Layout backlog_layout(Run& run, std::size_t kept_bytes) {
  Layout layout{.piece_bytes = kBacklogPieceBytes,
                .piece_time = Millis(run.one_of({15, 25})),
                .split_chance = run.one_of({1.0, 1.0, 0.5, 0.0}),
                .note_bytes = kNoteBytes,
                .stores_reorder = run.chance(0.5)};
  layout.settings.log.tail_bytes_max = kSmallTailBytes;
  layout.settings.log.window_bytes_max = kSmallTailBytes / 4;
  layout.settings.log.kept_bytes_max = kept_bytes;
  // A snapshot must end with its copy, long before its source gives up on a silent receiver.
  layout.settings.repair_timeout = Millis(5'000);
  layout.settings.purge_delay = Millis(10'000);
  return layout;
}

/// A ring of three whose clients move elements between the keys a and b, and write the small key c.
/// The key a is large, and so is b in some runs.
class Backlog : public LogStage {
 public:
  Backlog(std::uint64_t seed, const Layout& layout) : LogStage(seed, layout) {
    fill('a', 60 + run.below(30));
    fill('b', run.one_of<std::size_t>({1, 1, 30}));
    run_for(Millis(100));
    simulation.await_serving();  // The filling itself can outrun the small tail.
    data_bytes_ = node(0).server.data_bytes();
  }

  void set_memory(const Memory& memory) {
    limits_ = {.memory_bytes = data_bytes_ * 100 / memory.used_percent};
    if (memory.spare_percent) {
      limits_.spare_bytes = data_bytes_ * *memory.spare_percent / 100;
    }
    apply_limits();
  }

  void begin_load(const Memory& memory) {
    set_memory(memory);
    is_loaded_ = true;
    send_next();
    measure_stores();
    run_for(Millis(100));
  }

  void reduce_load() { interval_ *= 20; }

  /// Returns when the event is over, and only the healing remains.
  void cause(Event event) {
    run.count(kEventNames.at(static_cast<std::size_t>(event)));
    may_requests_fail_ = event >= Event::SourceKilled;
    switch (event) {
      case Event::Absence:
        return inject(run.one_of({Fault::NodeRestart, Fault::Isolation, Fault::Freeze}), follower_,
                      Millis(1'500));
      case Event::Replacement:
        return inject(Fault::Replacement, follower_, Millis(300));
      case Event::ReceiverKilled:
      case Event::SourceKilled:
        inject(Fault::Replacement, follower_, Millis(100));
        await("a copy", [this] { return follower_.process->store().is_staging(); });
        run.world().run_for(run.up_to(Millis(200)));
        return inject(Fault::NodeRestart, event == Event::SourceKilled ? node(0) : follower_,
                      Millis(run.one_of({10, 500})));
      case Event::Backup:
        return back_up();
      case Event::LeaderStalls:
        node(0).process->store().stall(Millis(800));
        return run_for(Millis(900));
      case Event::LeaderStoreDies:
        return inject(run.one_of({Fault::StoreRestartIntact, Fault::StoreRestartEmpty}), node(0),
                      Millis(500));
      case Event::NewMember:
        inject(run.one_of({Fault::Join, Fault::NewRack}), follower_, {});
        simulation.await_serving();
        if (statistics["reads of a freed snapshot"] != 0) {
          run.fail("a source has freed a snapshot that the new member was reading");
        }
    }
  }

  /// Requires that all nodes report a lasting obstacle with these words.
  void await_obstacle(const std::string& words) {
    simulation.await("the report of \"" + words + "\"", [&] {
      return std::ranges::all_of(cluster.members(), [&](const Machine* machine) {
        const Report report = machine->engine()->report();
        return report.blocked_by.find(words) != std::string::npos && !report.is_block_passing;
      });
    });
  }

  /// No follower can repeat the first write, so the second waits until one has fetched the key.
  void write_opaquely() {
    may_requests_fail_ = true;
    const Clients::Request* request = &send(0, Kind::AppendOpaque);
    await("an answer", [&] { return !request->is_open(); });
    request = &send(0, Kind::Set, "c");
    await("a commit after an opaque write", [&] {
      if (!request->is_open() && !request->has_succeeded()) {
        request = &send(0, Kind::Set, "c");
      }
      return request->has_succeeded();
    });
  }

  /// Requires that the ring heals under the load, and stays so.
  void heal() {
    simulation.await_serving();
    simulation.await_cleanup();
    const std::uint64_t copies = log_copies();
    run_for(Millis(500));
    if (log_copies() != copies) {
      run.fail("a replica copies again after it has healed");
    }
    is_loaded_ = false;
    if (!run.has_failed()) {
      simulation.settle();
      simulation.await_cleanup();
    }
    review_requests();
    simulation.stop_all();
  }

 private:
  void fill(char name, std::size_t count) {
    // History has no model of a move, and is slow with so many elements.
    simulation.history().exempt(key(name));
    const std::vector<Command> appends(count, {.kind = Kind::Append, .keys = {key(name)}});
    const Clients::Request* const last =
        simulation.clients().send_batch(node(0), appends, ring::Consistency::DcQuorum).back();
    await("the backlog", [last] { return last->has_succeeded(); });
    elements_ += count;
  }

  void apply_limits() {
    for (Machine* const machine : cluster.members()) {
      machine->server.limits = limits_;
    }
  }

  void inject(Fault fault, Machine& machine, Millis duration) {
    simulation.faults().inject(fault, machine, duration);
    apply_limits();
    run_for(duration + Millis(50));
  }

  void measure_stores() {
    for (const Machine* const machine : cluster.members()) {
      if (machine->engine() != nullptr) {
        machine->process->store().measure();
      }
    }
    run.world().after(kMeasureInterval, [this] { measure_stores(); });
  }

  void send_next() {
    if (!is_loaded_) {
      return;
    }
    run.world().after(interval_, [this] { send_next(); });
    review_requests();
    if (open_.size() >= kOpenRequestsMax) {
      return;
    }
    Command command{.kind = Kind::Move, .keys = {key('a'), key('b')}};
    if (run.chance(0.2)) {
      command = {.kind = run.one_of({Kind::Set, Kind::Set, Kind::Append, Kind::Get}),
                 .keys = {key('c')}};
    } else if (++moves_ % 2 == 0) {
      std::ranges::reverse(command.keys);
    }
    Machine& machine = run.chance(0.5) ? node(0) : other_follower_;
    if (const Clients::Request* const request =
            simulation.clients().send(machine, command, ring::Consistency::DcQuorum)) {
      open_.push_back(request);
    }
  }

  void review_requests() {
    std::erase_if(open_, [this](const Clients::Request* request) {
      if (request->is_rejected) {
        run.fail("a full store rejects <" + describe(request->command) + ">");
      } else if (!request->is_open() && !request->has_succeeded() && !may_requests_fail_) {
        run.fail("the intact " + request->machine->node.name + " fails <" +
                 describe(request->command) + ">");
      }
      return !request->is_open();
    });
  }

  std::uint64_t log_copies() {
    std::uint64_t copies = 0;
    for (const Machine* const machine : cluster.members()) {
      copies += machine->engine()->report().counters.log_copies;
    }
    return copies;
  }

  /// A move keeps the number of elements, so a backup of one instant has them all.
  void back_up() {
    Engine& engine = *node(0).engine();
    engine.profile([this](RingProfile&& ring) { range_ = ring.ranges.at(0); });
    await("the ring's profile", [this] { return !range_.sources.empty(); });
    Export request{
        .replica = cluster.any_member().id, .shape = range_.shape, .id = 1, .takes_pieces = true};
    std::map<std::string, std::string> values;
    for (; !page_.is_last && !run.has_failed(); ++request.page) {
      engine.export_page(request, [this](ExportReply* reply) {
        page_ = reply != nullptr ? std::move(*reply) : ExportReply{.error = "there is no reply"};
        ++pages_;
      });
      await("a page of the backup", [&] { return pages_ > request.page; });
      if (!page_.error.empty()) {
        run.fail("the backup fails: " + page_.error);
      }
      BackupKey piece;
      for (const std::string& chunk : page_.chunks) {
        for_each_in(chunk, piece, [&] {
          std::string& value = values[std::string(piece.key)];
          value.resize((piece.encoding & kContinuesValue) != 0 ? value.size() : 0);
          value += piece.value;
        });
      }
    }
    std::size_t elements = 0;
    for (const char name : {'a', 'b'}) {
      Content content;
      elements += decode(values[key(name)], content) ? content.elements.size() : 0;
    }
    if (elements != elements_) {
      run.fail("the backup has " + std::to_string(elements) + " elements of " +
               std::to_string(elements_));
    }
  }

  Machine& follower_ = node(1 + run.below(2));
  Machine& other_follower_ = &follower_ == &node(1) ? node(2) : node(1);
  std::size_t elements_ = 0;  // Of a and b together.
  std::uint64_t data_bytes_ = 0;
  StoreLimits limits_;
  Millis interval_ = kRequestInterval;
  bool is_loaded_ = false;
  bool may_requests_fail_ = false;
  std::size_t moves_ = 0;
  std::vector<const Clients::Request*> open_;
  // Of the backup.
  RangeProfile range_;
  ExportReply page_;
  std::uint64_t pages_ = 0;
};

using Script = void (*)(Backlog&);

void heal_after_any_event(Backlog& ring) {
  ring.begin_load(ring.run.one_of({kAmpleHost, kAmpleHost, kAmpleLimit}));
  ring.cause(static_cast<Event>(ring.run.below(kEventNames.size())));
}

void lack_room(Backlog& ring) {
  const bool is_managed = ring.run.chance(0.5);
  ring.begin_load(is_managed ? kSmallHost : kSmallLimit);
  ring.cause(ring.run.one_of({Event::Absence, Event::Replacement}));
  ring.await_obstacle("; add memory");
  ring.run_for(Millis(1'000));
  ring.await_obstacle("lacks memory for a second copy of the key '{0}");
  ring.set_memory(is_managed ? kAmpleHost : kAmpleLimit);
}

void commit_without_room(Backlog& ring) {
  ring.begin_load(kSmallHost);
  ring.write_opaquely();
  ring.set_memory(kAmpleHost);
}

void outrun_the_copy(Backlog& ring) {
  ring.begin_load(kAmpleHost);
  ring.cause(ring.run.one_of({Event::Absence, Event::Replacement}));
  ring.await_obstacle("raise memory_limit on all nodes, or reduce the writes");
  // The pauses double, so at most four copies of the two keys begin in this time.
  constexpr std::uint64_t kSnapshotsMax = 8;
  const std::uint64_t before = ring.statistics["snapshots of large values"];
  ring.run_for(Millis(4'000));
  const std::uint64_t taken = ring.statistics["snapshots of large values"] - before;
  if (taken > kSnapshotsMax) {
    ring.run.fail("a copy that keeps failing takes " + std::to_string(taken) + " snapshots");
  }
  ring.reduce_load();
}

std::string run_backlog(std::uint64_t seed, Script script, std::size_t kept_bytes,
                        Statistics& statistics) {
  Run choices(seed, statistics);
  const Layout layout = backlog_layout(choices, kept_bytes);
  Backlog ring(choices.world().random(), layout);
  script(ring);
  ring.heal();
  for (const auto& [event, count] : ring.statistics) {
    statistics[event] += count;
  }
  return ring.run.violation();
}

class BacklogSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  /// Runs one seed in `stride`, and requires that the events happen.
  static void run_all(Script script, std::uint64_t stride,
                      const std::vector<std::string_view>& events,
                      std::size_t kept_bytes = kAmpleKeptBytes) {
    constexpr std::uint64_t kSeedsForAllEvents = 100;
    Statistics statistics;
    const std::uint64_t passed = kvferry::sim::run_seeds(GetParam(), [&](std::uint64_t seed) {
      if (seed % stride == 0) {
        EXPECT_EQ(run_backlog(seed, script, kept_bytes, statistics), "");
      }
    });
    for (const std::string_view event : events) {
      std::cout << "  " << event << ": " << statistics[event] << "\n";
      EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
    }
  }
};
INSTANTIATE_TEST_SUITE_P(Shards, BacklogSim,
                         ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

constexpr std::uint64_t kRareStride = 11;

TEST_P(BacklogSim, HealsWhileTheLoadGoesOn) {
  std::vector<std::string_view> events(kEventNames.begin(), kEventNames.end());
  events.insert(events.end(), {"joint snapshots", "moves with one effect for each key",
                               "snapshots released", "values installed from pieces"});
  run_all(heal_after_any_event, 1, events);
}

TEST_P(BacklogSim, ServesWithoutRoomForACopyAndHealsOnceThereIsSome) {
  run_all(lack_room, kRareStride, {"snapshots refused"});
}

TEST_P(BacklogSim, NeverRefusesAFetchThatCommitsWaitFor) {
  run_all(commit_without_room, kRareStride, {"snapshots forced"});
}

TEST_P(BacklogSim, BacksOffWhileTheWritesOutrunItsCopyAndHealsOnceTheyDrop) {
  run_all(outrun_the_copy, kRareStride, {"snapshots released"}, kSmallTailBytes);
}

}  // namespace
}  // namespace kvferry::convergence::sim::backlog_test
