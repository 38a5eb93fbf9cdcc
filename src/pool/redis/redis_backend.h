// RedisBackend: one Redis server of a pool, as one worker sees it: a Backend for each lane.
//
// A lane is what connections have to be set up for: the version of the protocol and the database.
// Most clients use one, so that is found without a search; others are made when they are first
// asked for, and stay. All lanes share health and counters of the server, and the connections that
// belong to one client each (redis_pins.h).
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "backend/backend.h"
#include "pool/redis/known_scripts.h"
#include "pool/redis/redis_pins.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::pool {

class RedisBackend {
 public:
  /// The greeting in `setup` is not used: each lane has its own.
  RedisBackend(backend::Backend::Setup setup, net::Loop& loop, backend::PoolEvents& events,
               std::uint64_t random_seed);

  /// Connections of `version` to `database` of clients. Clients may select only as many databases
  /// as the pool says, which bounds the number of lanes.
  backend::Backend& lane(resp::Version version, std::uint32_t database) {
    if (version == resp::Version::Two && database == 0) [[likely]] {
      return *lanes_.front().backend;
    }
    return other_lane(version, database);
  }

  /// As lane(), for reads from a replica. In a cluster these connections send READONLY. Ordinary
  /// ones do not, so that a primary that has been demoted redirects their reads.
  backend::Backend& replica_lane(resp::Version version, std::uint32_t database) {
    const bool is_of_cluster = setup_.options->topology.kind == backend::TopologyKind::Cluster;
    return is_of_cluster ? other_lane(version, kReplicaReads) : lane(version, database);
  }

  /// Connections for one client each.
  RedisPins& pins() { return pins_; }
  /// Connections that carry nothing which takes long, for commands that a server answers while a
  /// script keeps it busy: it reads nothing behind the script itself. In no particular database.
  backend::Backend& control_lane(resp::Version version) { return other_lane(version, kNoDatabase); }
  KnownScripts& known_scripts() { return known_scripts_; }

  // As those of Backend, for all lanes.
  void configure(backend::Backend::Setup setup);
  void preconnect() { lanes_.front().backend->preconnect(); }
  void retire();
  void shut();
  bool is_drained() const;
  /// Closes all connections that nobody waits on; the next request makes new ones.
  void rest();
  /// Whether other connections of the worker count where these do: those that keep house first.
  enum class Counting : std::uint8_t { Alone, BesideOthers };
  void keep_house(Counting counting = Counting::Alone);

  /// Calls `use(version, database, backend)` for each lane.
  template <typename Use>
  void for_each_lane(Use use) const {
    for (const Lane& lane : lanes_) {
      use(lane.version, lane.database == kReplicaReads ? 0 : lane.database, *lane.backend);
    }
  }

  /// For connections beside the lanes: what they are made with, and what health hears of them.
  const backend::Backend::Setup& setup() const { return setup_; }
  void note_failure(const backend::Failure& failure);
  void note_well();

  const placement::ServerOptions& server() const { return setup_.server; }
  const net::Address& address() const { return setup_.address; }
  const std::shared_ptr<backend::BackendHealth>& shared_health() const { return setup_.health; }
  const std::shared_ptr<backend::BackendStats>& shared_stats() const { return setup_.stats; }
  backend::BackendStats& stats() { return *setup_.stats; }

 private:
  static constexpr std::uint32_t kNoDatabase = ~std::uint32_t{0};
  static constexpr std::uint32_t kReplicaReads = kNoDatabase - 1;  // Stands for database 0.

  struct Lane {
    resp::Version version;
    std::uint32_t database;  // Of clients.
    std::unique_ptr<backend::Backend> backend;
  };

  backend::Backend& other_lane(resp::Version version, std::uint32_t database);
  backend::Backend& add_lane(resp::Version version, std::uint32_t database);
  backend::Backend::Setup setup_of(resp::Version version, std::uint32_t database) const;

  backend::Backend::Setup setup_;
  net::Loop& loop_;
  backend::PoolEvents& events_;
  std::vector<Lane> lanes_;  // The first one is that of version 2 and database 0.
  RedisPins pins_;           // They use the lanes.
  KnownScripts known_scripts_;
  std::uint64_t random_state_;
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
