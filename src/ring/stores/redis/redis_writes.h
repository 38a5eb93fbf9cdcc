// RedisWrites: collects the writes of one event-loop iteration and sends them as one transaction:
//
//   MULTI, SELECT data, every command, SELECT versions, HSET of every record, EXEC
//
// Installs share one MSET where they can, and one HSET for each segment.
// An HGET precedes the transaction for each overwrite whose previous version is unknown.
//
// If the server refuses the transaction, each write is sent again alone. A removal that a full
// server still refuses then runs as a script, which may allocate memory once it has deleted. An
// update that needs no memory runs without a transaction:
//
//   SET kvf:unsettled, SELECT data, every command, SELECT versions, HSET of every record, DEL
//
// If the connection ends halfway, the next opening finds that key, and removes the keys it names.
//
// A record holds the version of one key, in a database of its own.
//
// Lifetime: `link` and the `flush` task must outlive this object. Each callback runs once, after
//           its call has returned, and this object must exist then. The other arguments are copied.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/redis/redis_link.h"

namespace kvferry::convergence {

/// Appends a script that sets records, in a full server too. The zero version removes a record.
/// With `removes_data` it removes the keys as well. Its reply is an array of the number of removed
/// keys, followed by each record's reply to HSET or HDEL.
void append_forced_change(std::string& out, const RedisLink& link, std::span<const Record> records,
                          bool removes_data);

class RedisWrites {
 public:
  /// `flush` is the task that calls flush().
  RedisWrites(RedisLink& link, net::Task& flush) noexcept : link_(link), flush_(flush) {}

  /// Runs the commands of `write`, and sets the version of its keys. A key may have only one
  /// write() or install() in flight.
  void write(const Write& write, Store::Done<Written> done);
  /// Replaces the data and the record of `key`. `item` must be a string or a tombstone.
  void install(const std::string& key, const Item& item, Store::Done<StoreOutcome> done);

  /// Sends the collected writes, if there are any.
  void flush();

 private:
  enum class Kind : std::uint8_t { Update, Overwrite, Install };
  /// A part of one of a batch's buffers.
  struct Extent {
    std::size_t begin = 0;
    std::size_t size = 0;
  };
  struct ChangedKey {
    Extent name{};
    KeyState before{};
    bool is_probed = false;      // EXISTS precedes the commands.
    bool awaits_record = false;  // HGET precedes the transaction, and its reply sets `before`.
  };
  /// One write() or install(). Its part of the data database's commands is the probes, the
  /// commands, and then the reads or changes of expiry.
  struct Change {
    Kind kind = Kind::Update;
    bool is_removal = false;
    bool is_plain_set = false;  // It installs a string without an expiry time.
    bool reports_expiry = false;
    Version version{};
    std::uint64_t wipes = 0;
    Extent keys{};
    Extent commands{};
    std::size_t probe_count = 0;
    std::size_t command_count = 0;
    std::size_t expiry_count = 0;
    Store::Done<Written> on_written{};  // Unless the kind is Install.
    Store::Done<StoreOutcome> on_installed{};

    std::size_t reply_count() const noexcept { return probe_count + command_count + expiry_count; }
    void finish(Written written);
  };
  struct Batch {
    std::vector<Change> changes;
    std::vector<ChangedKey> keys;
    std::string names;
    std::string commands;
    std::uint32_t database = 0;       // Of all its keys.
    bool is_merged = false;           // It was sent with merged_sets() in place of its commands.
    std::size_t record_commands = 0;  // As sent.

    std::span<const ChangedKey> keys_of(const Change& change) const noexcept {
      return std::span(keys).subspan(change.keys.begin, change.keys.size);
    }
    std::string_view name_of(const ChangedKey& key) const noexcept {
      return std::string_view(names).substr(key.name.begin, key.name.size);
    }
    void add_key(std::string_view name, const KeyState& before, bool is_probed);
    /// Returns one MSET for changes that all have `is_plain_set`.
    std::string merged_sets() const;
    /// Appends the commands that change the records, and returns their number.
    std::size_t append_records(std::string& out) const;
    /// Returns the records of the only change.
    std::vector<Record> new_records() const;
    /// Moves `change` into a batch of its own.
    std::unique_ptr<Batch> extract(Change& change) const;
  };

  Change& begin_change(Kind kind, const Version& version, std::span<const std::string> keys);
  void send(std::unique_ptr<Batch> batch);
  /// Sends the HGET commands that precede the transaction, and returns their number.
  std::size_t ask_for_records(const Batch& batch);
  void take_records(Batch& batch, Replies& replies);
  void on_replies(Batch& batch, Replies replies);
  void on_executed(Batch& batch, std::string_view reply);
  void on_aborted(Batch& batch, Replies replies);
  void on_refused(Batch& batch, Replies replies);
  /// Closes the store if a record that the engine saw had vanished before the change.
  void check_records(const Batch& batch, const Change& change,
                     std::span<const std::string_view> replies);
  void complete(const Batch& batch, Change& change, Replies replies);
  void force_removal(std::unique_ptr<Batch> batch);
  /// Returns the first command of the only change that a full server refuses, if there is one.
  std::optional<std::size_t> find_growing_command(const Batch& batch);
  void send_without_transaction(std::unique_ptr<Batch> batch);
  void on_ran_without_transaction(Batch& batch, Replies replies);
  void restore_records(std::unique_ptr<Batch> batch, std::string_view error);
  void spoil(const Batch& batch, const Change& change);

  RedisLink& link_;
  net::Task& flush_;
  std::unique_ptr<Batch> batch_ = std::make_unique<Batch>();
  std::unique_ptr<Batch> spare_;
  std::string scratch_;
  std::vector<std::string_view> results_;
};

}  // namespace kvferry::convergence
