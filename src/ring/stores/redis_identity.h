// RedisIdentity: opens a Redis server, keeps the state key, and notices when data may be lost.
//
// An opening takes three round trips:
//
// 1. Log in, list the server's clients, and check that no other node uses it (redis_tenancy.h).
// 2. Name the connection, kill earlier ones of that name, then read the server's identity and the
//    state key.
// 3. Write the state key with that identity, write the records of pending keys, and remove records
//    that can no longer be trusted.
//
// The state key is always written by a script that starts with a deletion, which a full server
// accepts. A read-only server opens without the third step, unless it has records to remove.
//
// The state key is `kvf:state`. It holds the node's saved state and the server's identity, which is
// its run_id and its number of flushes. A record holds the version of one key.
//
// Lifetime: `link` and the objects of both delegates must outlive this object.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/delegate.h"
#include "ring/stores/redis_link.h"
#include "ring/stores/redis_tenancy.h"
#include "ring/stores/saved_state.h"

namespace kvferry::convergence {

class RedisIdentity {
 public:
  using OnOpened = base::Delegate<void(StoreOpening)>;
  /// Also receives the server's clock in Unix milliseconds, and the error of that reading.
  using OnMeasured = base::Delegate<void(const StoreFigures&, std::int64_t, base::Millis)>;

  RedisIdentity(RedisLink& link, OnOpened on_opened, OnMeasured on_measured);

  /// Runs the handshake on a new connection.
  void open();
  /// Measures the server, and closes the store if its identity has changed.
  void check();
  /// Closes the store if `info`, a reply to INFO commandstats, shows a flush behind the ring.
  void check_flushes(std::string_view info);
  /// Writes `state` to the state key. `done` runs after this call has returned, as in the next two.
  void save(std::string_view state, Store::Done<StoreOutcome> done);
  /// Reports whether the server would refuse wipe(), and changes nothing.
  void check_wipe(Store::Done<FlushRefusals> done);
  /// Removes all data and records, and then saves `state`.
  void wipe(std::string_view state, Store::Done<StoreOutcome> done);

  void drop_records_at_opening() noexcept { must_drop_records_ = true; }
  const std::string& format() const noexcept { return opening_.format; }

 private:
  void on_greeted(Replies replies);
  /// Updates syncs_writes_ before the replies to later commands arrive.
  void ask_for_fsync(std::string_view info);
  /// Closes the store and returns false if the user lacks a right, or another node has the data.
  bool accept_access(Replies& replies);
  void on_identified(Replies replies);
  std::size_t read_saves(std::string_view reply);
  /// Reads the hard states and the pending keys. Returns false if it closes the store.
  bool read_log_keys(Replies& replies);
  void read_databases(Replies& replies);
  void close_for_loss();
  void on_checked(Replies replies);
  /// Closes the store and returns false if the server is a replica.
  bool accept_role(std::string_view info);
  /// Takes in the replies to INFO and to the write probe. Returns false if it closes the store.
  bool measure(std::string_view info, std::string_view probe);
  /// Whether the statistics were reset, which erases a flush from them, and most keys are gone.
  bool may_hide_flush(std::string_view info) const;
  void note_abilities(std::string_view info);
  void settle(RedisState found, bool drops_records);
  void finish_opening(const RedisState& found, std::string value, bool is_settled);
  void resume_writes();
  void store(std::string_view mode, std::string_view state, Store::Done<StoreOutcome> done);
  void send_state(std::string_view mode, std::string_view value);

  RedisLink& link_;
  const OnOpened on_opened_;
  const OnMeasured on_measured_;
  RedisTenancy tenancy_;
  StoreOpening opening_;
  std::vector<Record> pending_;  // The records that the opening still has to write.
  /// The identity for which the records are valid, once all commands sent so far have run. The
  /// run_id is empty while only the state key can tell.
  std::string run_id_;
  std::uint64_t flushes_ = 0;
  std::string confirmed_value_;               // Of the state key.
  std::optional<std::string> refused_state_;  // The last one that a read-only server did not save.
  base::SteadyTime asked_at_{};
  // As of the last measurement.
  std::uint64_t keys_ = 0;
  std::uint64_t commands_ = 0;
  bool syncs_writes_ = false;
  bool forbids_config_ = false;
  bool is_checking_ = false;
  bool must_drop_records_ = false;
  std::uint64_t wipes_at_check_ = 0;
  bool has_warned_of_policy_ = false;
};

}  // namespace kvferry::convergence
