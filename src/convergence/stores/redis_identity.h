// RedisIdentity: opens a Redis server, keeps the state key, and notices when data may be lost.
//
// An opening takes three round trips:
//
// 1. Log in, name the connection, and list the server's clients.
// 2. Kill earlier connections of that name, then read the server's identity and the state key.
// 3. Write the state key with that identity, and remove records that can no longer be trusted.
//
// The state key is always written by a script that starts with a deletion, which a full server
// accepts.
//
// Threads: that of the engine.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/delegate.h"
#include "convergence/stores/redis_link.h"
#include "convergence/stores/saved_state.h"

namespace kvferry::convergence {

class RedisIdentity {
 public:
  using OnOpened = base::Delegate<void(StoreOpening)>;

  RedisIdentity(RedisLink& link, OnOpened on_opened) noexcept
      : link_(link), on_opened_(on_opened) {}

  /// Runs the handshake on a new connection.
  void open();
  /// Closes the store if the server's identity has changed.
  void check();
  void save(std::string_view state, Store::Done<StoreOutcome> done);
  void wipe(std::string_view state, Store::Done<StoreOutcome> done);

  const std::string& format() const noexcept { return opening_.format; }

 private:
  void on_greeted(Replies replies);
  void on_identified(Replies replies);
  void on_checked(Replies replies);
  /// Closes the store and returns false if the server is a replica.
  bool accept_role(std::string_view info);
  void note_eviction(std::string_view info);
  void settle(RedisState found, bool drops_records);
  void store(std::string_view mode, std::string_view state, Store::Done<StoreOutcome> done);
  void send_state(std::string_view mode, std::string_view value);

  RedisLink& link_;
  const OnOpened on_opened_;
  StoreOpening opening_;
  /// The identity for which the records are valid, once all commands sent so far have run. The
  /// run_id is empty while only the state key can tell.
  std::string run_id_;
  std::uint64_t flushes_ = 0;
  std::string confirmed_value_;  // Of the state key.
  bool has_seen_loss_ = false;   // The state key does not record it yet.
  bool is_checking_ = false;
  std::uint64_t wipes_at_check_ = 0;
  bool has_warned_of_policy_ = false;
};

}  // namespace kvferry::convergence
