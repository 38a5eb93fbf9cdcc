// Cluster: machines that gossip, each have a store, and serve clients with the real coordinator,
// over the ring that their own membership knows.
//
// Only stores and connections are made up. A machine that stops forgets what it was doing and keeps
// its data. A request that has no reply after kTimeout, by the clock of who asks, is given up,
// though it may still arrive.
// Threads:   one.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/memory_budget.h"
#include "ring/service/coordinator.h"
#include "tests/sim/gossip_ring.h"

namespace kvferry::sim {

using Machines = std::bitset<kNodesMax>;

/// A GET or SET of a client, and what has become of it.
struct Operation {
  std::size_t machine = 0;  // Its coordinator.
  std::string key{};
  std::uint64_t value = 0;  // To write; 0: it reads.
  ring::Consistency level = ring::Consistency::DcSafeQuorum;
  Order order = Order::Kept;  // Any: it shares no connection with those before it.
  std::function<void(const Operation&)> done{};

  std::string reply{};
  Machines acknowledged{};      // Copies whose good reply the coordinator had when it answered.
  Machines unreachable{};       // Those that network or store have kept from giving one.
  base::SteadyTime quiet_at{};  // After this nothing of it is on its way to a store.

  bool is_good() const noexcept { return !reply.empty() && reply.front() != '-'; }
};

class Cluster {
 public:
  static constexpr base::Millis kTimeout{1000};
  static constexpr std::string_view kStoreError = "-OOM command not allowed\r\n";

  struct Shape {
    std::size_t datacenters = 1;
    std::size_t racks = 1;  // Of each datacenter.
    std::size_t nodes = 1;  // Of each rack.
  };

  /// All machines run, and have each other as seeds.
  Cluster(World& world, const Shape& shape);
  ~Cluster();

  GossipRing& ring() noexcept { return ring_; }
  std::size_t size() const noexcept { return ring_.size(); }
  /// Racks are numbered through all datacenters.
  std::size_t rack_of(std::size_t machine) const noexcept { return machine / shape_.nodes; }
  std::size_t datacenter_of(std::size_t machine) const noexcept {
    return rack_of(machine) / shape_.racks;
  }

  /// Hands `operation` to its machine, which runs. The result lives as long as this does.
  const Operation& ask(Operation operation);
  /// Part of the requests that stores answer with kStoreError, and do not run.
  void set_store_errors(double part) noexcept { store_errors_ = part; }
  /// The values that the store of `machine` was given for `key`, in their order.
  const std::vector<std::uint64_t>& history(std::size_t machine, const std::string& key) {
    return stores_[machine][key];
  }

  /// For when all time-outs have passed: nobody waits, and nothing is held.
  void expect_that_all_were_answered_once() const;
  /// Likewise: coordinators have counted at least as many missed writes as lack a copy.
  void expect_that_missed_writes_were_counted();

 private:
  class Client;
  class Node;
  /// What a coordinator writes to: clients reach all racks, forwarded writes those near by.
  enum class Scope : std::uint8_t { Ring, Datacenter };
  using Respond = std::function<void(std::string_view)>;

  /// `number` is a place in operations_.
  void coordinate(std::size_t machine, Scope scope, std::size_t number, Respond respond);
  std::string run_in_store(std::size_t machine, const Operation& operation);

  World& world_;
  Shape shape_;
  GossipRing ring_;
  base::MemoryBudget budget_{SIZE_MAX};
  call::CallPool calls_{budget_};
  std::vector<std::map<std::string, std::vector<std::uint64_t>>> stores_;
  double store_errors_ = 0;
  std::deque<Operation> operations_;
  std::vector<std::unique_ptr<Client>> clients_;
  /// By machine, its life, and scope. Those of earlier lives only see their requests time out.
  std::map<std::tuple<std::size_t, std::uint32_t, Scope>, std::unique_ptr<Node>> nodes_;
};

/// What a store answers to a GET of `value`, and the other way round; a miss is 0.
std::string reply_with(std::uint64_t value);
std::uint64_t value_in(const std::string& reply);

}  // namespace kvferry::sim
