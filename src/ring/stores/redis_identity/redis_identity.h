// RedisIdentity: opens a Redis server as a node's store, and notices when the server may have lost
// data.
//
// An opening takes three round trips:
//
// 1. Log in, list the server's clients, and check that no other node uses it (redis_ownership.h).
// 2. Name the connection, kill earlier connections of that name, and delete their temporary keys.
//    Then read the server's run_id, its flush counters and the key `kvf:state`, from which
//    opening_verdict.h decides whether data is lost.
// 3. Write that run_id and those counters to `kvf:state`, store the versions that scripts have
//    left in `kvf:pending`, and remove the versions that cannot be trusted.
//
// A read-only server opens without the third step, unless it has versions to remove.
//
// Lifetime: `link` and the objects of both delegates must outlive this object.
// Threads:  Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/delegate.h"
#include "ring/stores/redis/redis_link.h"
#include "ring/stores/redis_identity/opening_verdict.h"
#include "ring/stores/redis_identity/redis_gauge.h"
#include "ring/stores/redis_identity/redis_ownership.h"
#include "ring/stores/redis_identity/redis_state_key.h"
#include "ring/stores/saved_state.h"

namespace kvferry::convergence {

class RedisIdentity {
 public:
  using OnOpened = base::Delegate<void(StoreOpening)>;

  RedisIdentity(RedisLink& link, OnOpened on_opened, RedisGauge::OnMeasured on_measured);

  /// Runs the handshake on a new connection.
  void open();
  /// Runs the periodic health check. It measures the server, and closes the store if the server has
  /// restarted or has been flushed.
  void check();
  /// Closes the store if `info`, a reply to INFO commandstats, shows a flush that the ring has not
  /// sent.
  void check_flushes(std::string_view info);
  /// wipe() deletes all keys, and clear() the keys of one database. Both also reset the number of
  /// keys that the node expects the server to have, so that its own deletion does not look like a
  /// loss of data.
  void wipe(std::string_view state, Store::Done<StoreOutcome> done);
  void clear(std::uint32_t database, std::string_view stamps, Store::Done<StoreOutcome> done);

  void drop_records_at_opening() noexcept { must_drop_records_ = true; }
  RedisStateKey& state_key() noexcept { return state_key_; }
  ServerCpu& cpu() noexcept { return gauge_.cpu(); }
  const std::string& format() const noexcept { return opening_.format; }

 private:
  // Each of the next five functions checks replies of the handshake. It closes the store and
  // returns false if the server is unusable.
  bool accept_greeting(std::string_view info, std::string_view own_id, std::string_view clients,
                       std::string_view state);
  bool accept_access(std::string_view denied, std::string_view neighbours);
  bool accept_role(std::string_view info);
  bool accept_format(std::string_view state);
  bool read_log_keys(std::string_view hard_states, std::string_view pending);

  void identify(std::uint64_t databases);
  std::size_t read_saves(std::string_view reply);
  void read_databases(std::string_view count, std::string_view used);
  OpeningFacts facts_of(const RedisState& saved, const RedisState& found) const;
  bool is_claimed(const RedisState& found) const;
  bool has_keys_in_reach(std::string_view info) const;
  void on_identified(std::string_view info, std::string_view value, std::size_t saves);
  void close_for_loss();
  void on_checked(std::string_view info, std::string_view state, std::string_view probe);
  void note_abilities(std::string_view info);
  void settle(RedisState found, bool drops_records);
  void finish_opening(const RedisState& found, std::string value, bool is_settled);
  void resume_writes();

  RedisLink& link_;
  const OnOpened on_opened_;
  RedisOwnership ownership_;
  RedisGauge gauge_;
  RedisStateKey state_key_;
  StoreOpening opening_;
  /// The client ids of earlier connections, which the handshake has to kill.
  std::vector<std::string> earlier_connections_;
  /// The new versions of keys that clients' scripts wrote just before the last connection ended.
  /// They were read from the Redis hash `kvf:pending`, and the handshake still has to store them as
  /// the keys' versions.
  std::vector<Record> pending_;
  bool is_checking_ = false;
  bool must_drop_records_ = false;
  std::uint64_t wipes_at_check_ = 0;
  bool has_warned_of_policy_ = false;
};

}  // namespace kvferry::convergence
