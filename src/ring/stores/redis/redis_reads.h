// RedisReads: collects the reads of one event-loop iteration and sends them as one group:
//
//   HGET of every record, every value command behind a SELECT of its database, SELECT versions
//
// The group needs no transaction, which a full server would refuse, because all versioned writes
// use the same connection and so cannot come in between.
//
// A record holds the version of one key, in a database of its own.
//
// Lifetime: `link` and the `flush` task must outlive this object. Each callback runs once, after
//           its call has returned, and this object must exist then. Keys and commands are copied.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/redis/redis_link.h"

namespace kvferry::convergence {

class RedisReads {
 public:
  /// Receives the versions of the keys and the replies to the commands, which may be errors.
  using OnValues = base::Callback<void(std::span<const Version>, Replies)>;

  /// `flush` is the task that calls flush().
  RedisReads(RedisLink& link, net::Task& flush) noexcept : link_(link), flush_(flush) {}

  /// Works like Store::inspect(), up to Detail::ForWatch.
  void inspect(std::span<const std::string> keys, Detail detail, Store::Done<Inspection> done);
  /// Runs one read-only command, and reports its reply with the versions of `keys`.
  void read(std::span<const std::string> keys, std::string_view command,
            Store::Done<Inspection> done);
  /// Returns the buffer to which the caller appends `count` commands for the next query().
  std::string& commands_in(std::uint32_t database, std::size_t count = 1);
  /// Reads the records of `keys`, and runs those commands.
  void query(std::span<const std::string> keys, base::Millis extra_time, OnValues done);

  /// The same with one HMGET for each run of `keys` that shares a segment. The caller has made sure
  /// that the user may run HMGET.
  void query_runs(std::span<const std::string> keys, OnValues done);

  /// Sends the collected reads, if there are any.
  void flush();

 private:
  enum class Kind : std::uint8_t { Versions, Expiries, Watches, Get, Command, Query };
  struct Read {
    Kind kind = Kind::Versions;
    std::size_t key_count = 0;
    std::size_t command_count = 0;
    Store::Done<Inspection> on_inspected{};  // Unless the kind is Query.
    OnValues on_values{};
  };
  struct Batch {
    std::vector<Read> reads;
    std::vector<std::uint64_t> key_hashes;
    std::size_t record_commands = 0;
    std::vector<std::size_t> selects;  // The positions of SELECT among the value commands.
  };

  /// Counts the existing keys in groups, which suffices if all keys of a group exist or none does.
  void inspect_in_bulk(std::span<const std::string> keys, Store::Done<Inspection> done);
  /// Completes such an inspection from its `counts`, and asks again for the keys of other groups.
  void add_presence(std::vector<std::string> keys, std::span<const std::string_view> counts,
                    Inspection inspection, Store::Done<Inspection> done);
  Read& add(Kind kind, std::span<const std::string> keys);
  /// The same, if the caller has added the commands for the records.
  Read& add_read(Kind kind, std::size_t key_count);
  void on_replies(Batch& batch, Replies replies);
  /// Sets versions_, and leaves the replies to the value commands in `replies`.
  void take_records(const Batch& batch, Replies& replies);
  Inspection inspection_of(const Read& read, std::span<const Version> versions, Replies replies);

  RedisLink& link_;
  net::Task& flush_;
  std::unique_ptr<Batch> batch_ = std::make_unique<Batch>();
  std::unique_ptr<Batch> spare_;
  std::string record_commands_;
  std::string value_commands_;
  std::size_t value_command_count_ = 0;
  std::size_t unassigned_count_ = 0;  // The value commands of the read that is being added.
  std::uint32_t database_ = 0;        // Of the last value command.
  std::vector<std::string_view> values_;
  base::Millis extra_time_{0};
  std::vector<Version> versions_;
};

}  // namespace kvferry::convergence
