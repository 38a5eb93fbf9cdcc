// A replica heals while clients keep changing keys whose copy takes long, in stores with a memory
// limit.
#include <algorithm>
#include <array>
#include <iostream>
#include <map>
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
/// It holds about ten entries, which is fewer than the clients write during one copy.
constexpr std::size_t kSmallTailBytes = 4'000;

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

Layout backlog_layout(Run& run) {
  Layout layout{.piece_bytes = kBacklogPieceBytes,
                .piece_time = Millis(run.one_of({15, 25})),
                .split_chance = run.one_of({1.0, 1.0, 0.5, 0.0}),
                .stores_reorder = run.chance(0.5)};
  layout.settings.log.tail_bytes_max = kSmallTailBytes;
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
    data_bytes_ = node(0).server.data_bytes();
  }

  /// Gives each store a limit of which the data takes this share.
  void limit_memory(unsigned used_percent) {
    limits_.memory_bytes = data_bytes_ * 100 / used_percent;
    apply_limits();
  }

  void begin_load() {
    is_loaded_ = true;
    send_next();
    measure_stores();
    run_for(Millis(100));
  }

  /// Returns when the event is over, and only the healing remains.
  void cause(Event event) {
    run.count(kEventNames.at(static_cast<std::size_t>(event)));
    may_requests_fail_ = event >= Event::SourceKilled;
    switch (event) {
      case Event::Absence:
        // The leader keeps the entries for a short absence, but not for the longer one.
        return inject(run.one_of({Fault::NodeRestart, Fault::Isolation, Fault::Freeze}), follower_,
                      Millis(run.one_of({600, 600, 6'000})));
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
        return inject(run.one_of({Fault::Join, Fault::NewRack}), follower_, {});
    }
  }

  /// Requires that the ring heals under the load, and stays so. Returns the first violation.
  std::string heal() {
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
    return run.violation();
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
    run.world().after(kRequestInterval, [this] { send_next(); });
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
  bool is_loaded_ = false;
  bool may_requests_fail_ = false;
  std::size_t moves_ = 0;
  std::vector<const Clients::Request*> open_;
  // Of the backup.
  RangeProfile range_;
  ExportReply page_;
  std::uint64_t pages_ = 0;
};

std::string run_backlog(std::uint64_t seed, Statistics& statistics) {
  Run choices(seed, statistics);
  const Layout layout = backlog_layout(choices);
  Backlog backlog(choices.world().random(), layout);
  backlog.limit_memory(choices.one_of({75U, 20U}));
  backlog.begin_load();
  backlog.cause(static_cast<Event>(choices.below(kEventNames.size())));
  const std::string violation = backlog.heal();
  for (const auto& [event, count] : backlog.statistics) {
    statistics[event] += count;
  }
  return violation;
}

class BacklogSim : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Shards, BacklogSim,
                         ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

TEST_P(BacklogSim, HealsWhileTheLoadGoesOn) {
  constexpr std::uint64_t kSeedsForAllEvents = 100;
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_backlog(seed, statistics), ""); });
  std::vector<std::string_view> events(kEventNames.begin(), kEventNames.end());
  events.insert(events.end(), {"log copies", "moves with one effect for each key", "slow pieces",
                               "snapshots of large values", "values installed from pieces"});
  std::cout << passed << " seeds have passed, with these events:\n";
  for (const std::string_view event : events) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

}  // namespace
}  // namespace kvferry::convergence::sim::backlog_test
