// Transaction: what a job can do with the database while it runs.
//
// The database holds items, which clients see, and records, which only jobs see. A job sees its own
// changes and those of all earlier jobs, whether or not they are committed yet.
//
// Errors:   only has_fault() reports a failure of the disk. A read that fails finds nothing, a
//           refused write does nothing, and the job then finishes as Refused, without any change.
// Lifetime: a view that a function returns is valid until the next call of any function. Such a
//           view may be an argument of that call.
// Threads:  the database's, within Job::run().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/durable/item.h"

namespace kvferry::durable {

class Transaction {
 public:
  /// Visitors must not call the transaction. Those with a result return false to stop.
  using ItemVisitor = std::function<void(std::string_view key, const Item& item)>;
  using RecordVisitor = std::function<bool(std::string_view key, std::string_view value)>;
  /// `version` is empty unless the item itself carries it; find_version() then has the answer.
  using SegmentVisitor =
      std::function<bool(std::string_view key, const Item& item, std::string_view version)>;

  /// Returns the Unix time, which stands still during a job.
  virtual std::int64_t now_ms() const = 0;
  /// Returns false while the database refuses writes.
  virtual bool is_writable() const = 0;
  /// Makes the commit of this job's changes call fsync, whatever the policy is.
  virtual void require_fsync() = 0;
  /// Undoes all changes that the job has made so far. The job may go on.
  virtual void roll_back() = 0;
  /// Returns whether the job is already certain to be refused.
  virtual bool has_fault() const = 0;
  /// Lets a job that consists of many requests change any amount. Each command keeps its own limit.
  virtual void waive_size_limit() = 0;
  /// Refuses the job if it stores an item above `item_bytes_max`, which other nodes of a ring could
  /// not store. 0 sets no such limit.
  virtual void limit_items_for_peers(std::uint64_t item_bytes_max) = 0;
  /// With true, the job's next writes may replace items without reading them, if the database finds
  /// that cheaper. Their results are the same, and the counts are settled later.
  virtual void skip_lookups(bool skips) = 0;
  /// Begins to load what is cached for a key into the CPU cache. It accepts any bytes.
  virtual void prefetch_item(std::string_view key) = 0;

  // Commands of clients.

  /// Runs one complete Redis command, given as an array of bulk strings, as the embedded store
  /// would. Appends its reply in RESP2. Transactions and publish/subscribe are unknown here, and
  /// a script must have the form of store/script/ring_form.h.
  virtual void run_redis(std::string_view command, std::uint32_t database, std::string& reply) = 0;
  /// The same for the words of a command.
  virtual void run_redis_words(std::span<const std::string_view> words, std::uint32_t database,
                               std::string& reply) = 0;
  /// The same for one complete request of memcached's text or meta protocol. The reply is appended
  /// even if the request has `noreply` or `q`.
  virtual void run_memcached(std::string_view request, std::string& reply) = 0;

  // Items. A key is a name (core/base/store_keys.h). An item whose expiry time has come is absent.
  // Where a database is optional, nothing stands for all of them.

  virtual std::optional<Item> find_item(std::string_view key) = 0;
  /// Stores `item`, with a new CAS value if its own is 0. Returns false, and changes nothing, if
  /// the key is invalid or the item is larger than `item_size_max`.
  virtual bool put_item(std::string_view key, const Item& item) = 0;
  virtual void remove_item(std::string_view key) = 0;
  /// Visits up to about `count` items from `cursor` on, perhaps none, and returns the next cursor.
  /// A walk begins and ends with cursor 0. It visits every item that exists throughout exactly
  /// once.
  virtual std::uint64_t scan_items(std::uint32_t database, std::uint64_t cursor, std::size_t count,
                                   const ItemVisitor& visit) = 0;
  /// The count includes expired items that have not been removed yet. It may read the disk,
  /// to settle the writes that have skipped their lookups.
  virtual std::uint64_t item_count(std::optional<std::uint32_t> database) = 0;
  /// Takes constant time. Without clear_records(), each key may then show any of its earlier
  /// versions or none, until it gets a new one.
  virtual void clear_items(std::optional<std::uint32_t> database) = 0;

  // Versions. A key may have one, of 1 to 255 bytes, with or without an item, and keeps it when its
  // item changes or goes. A segment is the top 16 bits of a key's 64-bit XXH3 hash.

  /// It reads no item from the disk, and is cheapest after the key's item has been used.
  virtual std::optional<std::string_view> find_version(std::string_view key) = 0;
  /// An empty version removes that of the key.
  virtual void set_version(std::string_view key, std::string_view version) = 0;
  /// Visits each key that has a version in the segments from `first` to `last`, in any order. It
  /// reads no item from the disk.
  virtual void scan_versions(std::uint32_t first, std::uint32_t last,
                             const RecordVisitor& visit) = 0;
  /// Visits the items of those segments with one scan for each database. An expired one
  /// is visited without its version, so that the visitor can limit the scan's work.
  virtual void scan_segments(std::uint32_t first, std::uint32_t last,
                             const SegmentVisitor& visit) = 0;

  // Records. Keys and values are any bytes. Keys are not empty, and are ordered as unsigned bytes.
  // Keys that begin with 'V' are reserved for versions.

  virtual std::optional<std::string_view> find_record(std::string_view key) = 0;
  /// Neither of these reads the disk.
  virtual void put_record(std::string_view key, std::string_view value) = 0;
  virtual void remove_record(std::string_view key) = 0;
  /// Visits the records whose keys start with `prefix` and are not below `from`, in order.
  virtual void scan_records(std::string_view prefix, std::string_view from,
                            const RecordVisitor& visit) = 0;
  /// Removes all records and versions in constant time.
  virtual void clear_records() = 0;

 protected:
  ~Transaction() = default;
};

/// Learns, within the same job, that a client of a DurableTarget has changed or removed the item
/// of `key`, or without a key many items. It may use records and versions, but not items.
using ChangeHook = void (*)(Transaction& transaction, std::optional<std::string_view> key);

}  // namespace kvferry::durable
