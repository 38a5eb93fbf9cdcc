// RedisBackend holds one worker's connections to one Redis server of a pool, with a Backend per
// lane.
//
// A lane is a combination of RESP version and database. Most clients use RESP2 and database 0, so
// that lane is found without a search. Other lanes are created on first use, and are kept. All
// lanes share the server's health, its counters and its pinned connections (redis_pins.h).
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "core/protocol/resp/reply_writer.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/redis/known_scripts.h"
#include "proxy/pool/redis/redis_pins.h"

namespace kvferry::pool {

class RedisBackend {
 public:
  /// Ignores the greeting in `setup`, because each lane has its own.
  /// `loop` and `events` must outlive this object, and `setup.options` must live until configure()
  /// replaces it.
  RedisBackend(backend::Backend::Setup setup, net::Loop& loop, backend::PoolEvents& events,
               std::uint64_t random_seed);

  /// Returns the lane for `version` and the client's `database`. The pool's limit on databases
  /// bounds the number of lanes.
  backend::Backend& lane(resp::Version version, std::uint32_t database) {
    if (version == resp::Version::Two && database == 0) [[likely]] {
      return *lanes_.front().backend;
    }
    return other_lane(version, database);
  }

  /// As lane(), for reads from a replica. Each of these connections first checks that the server
  /// has its primary's data. In a cluster they also send READONLY. Ordinary ones do not, so that a
  /// primary that has been demoted redirects their reads.
  backend::Backend& replica_lane(resp::Version version, std::uint32_t database) {
    return other_lane(version, database | kReplicaReads);
  }

  RedisPins& pins() { return pins_; }
  /// Returns the lane for commands that a server answers while a script keeps it busy. It carries
  /// no slow commands, because a server reads nothing behind a running script. It selects no
  /// database.
  backend::Backend& control_lane(resp::Version version) { return other_lane(version, kNoDatabase); }
  KnownScripts& known_scripts() { return known_scripts_; }

  // These apply the Backend functions of the same name to all lanes.
  void configure(backend::Backend::Setup setup);
  void preconnect() { lanes_.front().backend->preconnect(); }
  void retire();
  void shut();
  bool is_drained() const;
  /// Closes all idle connections. The next request reconnects.
  void rest();
  /// BesideOthers means that another backend of this worker shares the counters, and has already
  /// run run_maintenance().
  enum class Counting : std::uint8_t { Alone, BesideOthers };
  /// Runs the periodic maintenance of all lanes, and publishes their queue sizes in stats().
  void run_maintenance(Counting counting = Counting::Alone);

  /// Calls `use(version, database, backend)` for each lane.
  template <typename Use>
  void for_each_lane(Use use) const {
    for (const Lane& lane : lanes_) {
      use(lane.version, lane.database & ~kReplicaReads, *lane.backend);
    }
  }

  /// Connections outside the lanes use these to connect, and to report on the server. Their
  /// failures are logged, but eject no server, because a healthy one closes all its slow
  /// subscribers at once.
  const backend::Backend::Setup& setup() const { return setup_; }
  void note_failure(const backend::Failure& failure);
  void note_well();

  const placement::ServerOptions& server() const { return setup_.server; }
  const net::Address& address() const { return setup_.address; }
  const std::shared_ptr<backend::BackendHealth>& shared_health() const { return setup_.health; }
  const std::shared_ptr<backend::BackendStats>& shared_stats() const { return setup_.stats; }
  backend::BackendStats& stats() { return *setup_.stats; }

 private:
  static constexpr std::uint32_t kReplicaReads = std::uint32_t{1} << 31U;  // A flag of a database.
  static constexpr std::uint32_t kNoDatabase = kReplicaReads - 1;

  struct Lane {
    resp::Version version;
    std::uint32_t database;  // The client's number for it, and possibly kReplicaReads.
    std::unique_ptr<backend::Backend> backend;
  };

  backend::Backend& other_lane(resp::Version version, std::uint32_t database);
  backend::Backend& add_lane(resp::Version version, std::uint32_t database);
  backend::Backend::Setup setup_of(resp::Version version, std::uint32_t database) const;

  backend::Backend::Setup setup_;
  net::Loop& loop_;
  backend::PoolEvents& events_;
  std::vector<Lane> lanes_;  // The first is for RESP2 and database 0.
  RedisPins pins_;           // The pins refer to the lanes.
  KnownScripts known_scripts_;
  std::uint64_t random_state_;
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
