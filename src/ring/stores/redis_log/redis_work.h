// RedisWork: what executing and applying the batches of a range's log on a Redis server share.
//
// Both send one transaction, in which each key's record is written once:
//
//   MULTI, SELECT data, the commands, SELECT versions, HSET of each record and the hard state, EXEC
//
// Lifetime: `link` must outlive this object, which serves one LogWork after another.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/redis/redis_link.h"

namespace kvferry::convergence {

/// Whole commands, and their number.
struct CommandList {
  std::string bytes{};
  std::size_t count = 0;
  std::size_t set_count = 0;   // The plain SETs for which the last command stands.
  std::size_t sets_begin = 0;  // Its offset in `bytes`.
  std::uint32_t database = 0;  // The one that the commands have selected.
  bool is_resp3 = false;       // The same for the protocol.

  /// Returns the buffer, to which the caller must append one command.
  std::string& add() noexcept {
    ++count;
    set_count = 0;
    return bytes;
  }
  /// Adds a well-formed command. Consecutive plain SETs become one MSET, which costs a server less.
  /// Returns whether the command has joined the last one, and shares its reply.
  bool add_or_merge(std::string_view command);
  void clear() {
    set_count = 0;
    recycle(bytes);
    count = 0;
    database = 0;
    is_resp3 = false;
  }
};

class RedisWork {
 public:
  bool is_idle() const noexcept { return is_idle_; }

 protected:
  using ReplyList = std::span<const std::string_view>;
  struct Key {
    std::string_view name{};
    std::uint64_t hash = 0;
    Version stored{};   // What add_records() writes, unless it is zero.
    Version current{};  // On the leader, the version after the effects so far.
    bool is_changed = false;
    bool is_listed = false;  // A script may change it, and then lists it in `kvf:pending`.
    bool is_known = false;   // `current` was set without reading the record.
    bool is_busy = false;    // An update has it, so its version is worth remembering.
  };

  explicit RedisWork(RedisLink& link) noexcept : link_(link) {}

  void begin_work(const LogWork& work);
  /// Reserves the connection, and then calls `begin`. `weight` is that of key_weight.h. A managed
  /// server gets the memory for the queued records of a heavy work beyond its limit.
  void reserve(std::size_t weight, base::Callback<void()> begin);
  /// Forgets the keys and the commands.
  void clear_work();
  /// Ends the reservation of the connection. The object may be reused at once.
  void end_work();
  /// Returns the index of `name` in `keys_`, to which it is added if it is new.
  std::size_t key_index(std::string_view name);
  /// Makes the next of `commands_` run in the clients' `database`. Returns whether it has added a
  /// command for that.
  bool use_database(std::uint32_t database);
  /// Returns the element of `keys_` with this name, or null.
  Key* find_key(std::string_view name);
  /// Adds the commands that store the versions and `hard_state` to `records_`. With `reads_old`,
  /// HGET comes just before the HSET of each key whose version is not known, which then finds the
  /// record in the server's CPU cache.
  void add_records(bool reads_old, std::string_view hard_state);
  /// Checks the replies to `records_`, and returns false if that closes the store.
  bool accept_records(ReplyList replies);

  /// These send a part of a group of commands, which await() ends.
  void send(const CommandList& commands) { send(commands.bytes, commands.count); }
  void send(std::string_view commands, std::size_t count);
  /// Sends `commands_` between two SELECTs.
  void send_commands();
  void send_transaction();
  /// As RedisLink::send_forced().
  void send_forced(std::string_view commands);
  void await(StoreChannel::OnReplies done);

  /// Splits an array of `count` replies into `results_`. Any other reply closes the store.
  bool take_results(std::string_view reply, std::size_t count);
  /// Takes in the replies to a refused transaction, and returns whether the server is full. It may
  /// close the store, or set RedisLink::write_ban.
  bool note_abort(ReplyList replies);
  /// Sets RedisLink::write_ban and returns true if `reply` is such an error.
  bool note_write_ban(std::string_view reply);
  /// Makes the next opening remove the keys that this work may have changed.
  void spoil_keys();

  /// Empties a reusable vector, and frees it if it has grown large.
  template <typename T>
  static void reuse(std::vector<T>& elements) {
    constexpr std::size_t kElementsKept = 16'384;
    if (elements.capacity() > kElementsKept) {
      std::vector<T>().swap(elements);
    }
    elements.clear();
  }

  RedisLink& link_;
  LogWork work_;
  std::vector<Key> keys_;
  CommandList commands_;  // For the clients' databases. They begin in database 0.
  CommandList records_;   // For the version database.
  std::vector<std::string_view> results_;

 private:
  std::uint32_t& bucket_of(std::string_view name, std::uint64_t hash) noexcept;

  std::vector<std::uint32_t> buckets_;  // An open hash table of indexes in `keys_`, plus 1.
  std::size_t unawaited_ = 0;
  std::string raise_name_;  // In TemporaryKeys, if the limit is raised for this work.
  bool is_idle_ = true;
};

}  // namespace kvferry::convergence
