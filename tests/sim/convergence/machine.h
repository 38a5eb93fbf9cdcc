// Machine and Process: a simulated host with its store, and one run of kvferry on it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/engine.h"
#include "tests/sim/convergence/event_loop.h"
#include "tests/sim/convergence/fake_network.h"
#include "tests/sim/convergence/fake_store.h"
#include "tests/sim/convergence/run.h"

namespace kvferry::convergence::sim {

class Process;

/// What all stores of a run have done.
struct Ledger {
  std::map<std::pair<std::string, Version>, Content> contents{};  // Of each key and version.
  std::map<Element, std::vector<Execution>> executions{};         // Of each request.
  std::uint64_t execution_count = 0;
  bool has_flushes = false;
  FlushStamps flushes{};  // Those that some store has applied.
  /// Whether a replica that discards a write which it knew to be committed fails the run. Only
  /// `force`, and a majority of stores that forget, may make one do that.
  bool guards_commits = false;
};

struct Machine {
  Address address{};
  ring::RingNode node{};
  NodeId id = 0;
  StoreServer server{};
  std::optional<StoreImage> snapshot{};
  std::int64_t clock_offset_ms = 0;
  bool withholds_logs = false;                         // As in Settings, from its next start on.
  bool is_capable = true;                              // Its configuration has `convergence: on`.
  bool is_listed = true;                               // Discovery reports it.
  std::optional<std::vector<ring::RingNode>> seeds{};  // They replace what discovery reports.
  std::optional<std::string> ordering_in_file{};  // It replaces the layout's `ordering_datacenter`.
  std::string hash_tag = "{}";
  bool has_lost_data = false;
  bool has_foreign_store = false;
  bool has_store_without_id = false;  // Its store is from before the ring got its id.
  bool is_outsider = false;           // It may run, but the checks do not count it as a member.
  bool may_be_replaced = false;       // The operator gives its place away while it runs.
  bool may_start = true;
  /// When it last asked its leader for a key that it needs to apply an entry.
  std::optional<base::SteadyTime> fetched_at{};
  bool is_retired = false;  // It has been shut down for good.
  Process* process = nullptr;

  /// Null unless a process with convergence runs and is not frozen.
  Engine* engine() const;
  /// What the store holds about the node, if the store has lost nothing since.
  std::optional<NodeState> saved_state() const;
  /// Whether the store has all data of the node's ranges.
  bool is_whole() const { return has_all_writes(true); }
  /// A replica that copies still has the writes that it has confirmed, which may suffice.
  bool has_all_writes(bool may_copy) const;
};

/// Lifetime: the world refers to a process even after kill().
class Process final : private EngineHost, private Environment, private StoreObserver {
 public:
  Process(Run& run, Fabric& fabric, Machine& machine, Ledger& ledger, const Settings& settings,
          const RingDescription& ring);
  ~Process();

  void set_ring(const RingDescription& ring);
  /// Also adds the engine's counters to the statistics.
  void kill(bool notifies_peers);

  Engine* engine() const noexcept { return engine_.get(); }
  const Routing& routing() const noexcept { return routing_; }
  EventLoop& loop() noexcept { return loop_; }
  FakeStore& store() noexcept { return store_; }
  const FakeNetwork& network() const noexcept { return network_; }

 private:
  void on_routing(const Routing& routing) override;
  base::SteadyTime now() const override { return run_.now(); }
  std::int64_t unix_ms() const override { return run_.unix_ms() + machine_.clock_offset_ms; }
  std::uint64_t random() override { return run_.world().random(); }
  void after(base::Millis delay, base::Callback<void()> task) override;
  void log(base::LogLevel level, std::string_view message,
           std::initializer_list<base::LogField> fields) override;
  void on_change(const std::string& key, const Entry& before, const Entry& after) override;
  void on_executed(const Command& command, const Execution& execution) override;
  void on_flushed(const FlushStamps& stamps) override;

  /// Gives the network and the engine their addresses, as the control thread does.
  void follow();
  bool may_be_flushed(const std::string& key, const Version& version) const;
  bool votes_for(const std::string& key) const;
  bool is_latest_of_own_key(const std::string& key, const Version& version) const;
  void add_statistics(const Report& report);

  Run& run_;
  Machine& machine_;
  Ledger& ledger_;
  RingDescription ring_;
  EventLoop loop_;
  FakeNetwork network_;
  FakeStore store_;
  std::unique_ptr<HintQueues> hints_;
  Routing routing_;
  std::unique_ptr<Engine> engine_;
};

}  // namespace kvferry::convergence::sim
