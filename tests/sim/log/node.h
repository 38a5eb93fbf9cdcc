// Node: one simulated machine, with a store, and a process that runs a Replica and a Submitter.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "convergence/log/submitter.h"
#include "tests/sim/log/cluster.h"

namespace kvferry::convergence::log::sim {

class Node final : private Storage, private Outbox {
 public:
  Node(Cluster& cluster, Seat seat);

  void start();
  /// Ends the process. The store's pending operations are dropped, and so are the open batches.
  void kill();
  /// Stops the process, but not its store. Calls can overlap, and each needs its own thaw().
  void freeze() noexcept { ++freezes_; }
  void thaw();
  /// Replaces the store of a killed node by `disk` without its marks.
  void lose_store(Disk disk = {});

  bool is_running() const noexcept { return submitter_.has_value(); }
  /// Null while the node does not run, and on the node that is no member.
  Replica* replica() noexcept { return replica_ ? &*replica_ : nullptr; }
  const Disk& disk() const noexcept { return disk_; }

  /// `done` gets Outcome::Kind::Unknown if the process ends first.
  void submit(const Batch& batch, std::function<void(const Outcome&)> done);
  void receive(Seat from, Message message);
  void on_node_down(Seat seat);
  /// Adds the replica's counters to the statistics.
  void count_events();

  std::int64_t clock_offset_ms = 0;
  double stall_chance = 0;  // Of each operation of the store.

 private:
  using Task = std::function<void()>;

  void send(NodeId to, const Message& message) override { cluster_.transmit(seat_, to, message); }
  void execute(std::string_view requests, const Version& version, const Marks& marks) override;
  void read(std::string_view requests) override;
  void apply(std::span<const Entry> entries, const Marks& marks) override;
  void inspect(std::span<const std::string> keys) override;
  void copy_all(NodeId source) override;
  void copy_keys(NodeId source, std::span<const std::string> keys) override;

  Now now() const;
  /// Runs `task` in the store after `delay`, unless the process has ended by then.
  void after(base::Micros delay, Task task);
  /// Runs `task` in the process as soon as that is not frozen, and then a step.
  void run(Task task);
  void step();
  void tick();
  void enqueue(std::function<StorageResult()> operation);
  void store(const Marks& marks);
  void copy_next(Seat source, std::vector<std::string> keys);

  Cluster& cluster_;
  Seat seat_;
  Disk disk_;
  std::optional<Replica> replica_;
  std::optional<Submitter> submitter_;
  std::map<std::uint64_t, std::function<void(const Outcome&)>> handlers_;
  std::uint64_t next_handler_ = 0;
  std::uint64_t life_ = 0;
  int freezes_ = 0;
  std::vector<Task> overdue_;
  bool is_step_due_ = false;
  base::SteadyTime executed_at_{};
  base::SteadyTime completed_at_{};
};

}  // namespace kvferry::convergence::log::sim
