// DiskReplica: the operations of Store on keys, carried out within one job of a durable database.
//
// The functions are synchronous forms of their namesakes in ring/model/store.h. They read or
// change the data of a key together with its version.
//
// Lifetime: It keeps `transaction`, so it must not outlive the job's run().
// Threads:  the database's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "ring/model/store.h"
#include "ring/stores/durable/known_records.h"
#include "ring/stores/table/dialect.h"
#include "ring/stores/table/version_table.h"
#include "store/durable/transaction.h"

namespace kvferry::convergence {

/// Returns what Store::load() reports for a key. `item` is null if the key has no value.
Loaded loaded_of(const TableEntry& entry, const durable::Item* item);

class DiskReplica {
 public:
  /// It returns false to stop, and must not use the replica.
  using KeyVisitor =
      std::function<bool(std::string_view key, const TableEntry& entry, const durable::Item& item)>;

  /// `is_redis` selects the protocol of commands and replies.
  DiskReplica(durable::Transaction& transaction, KnownRecords& known, bool is_redis) noexcept
      : transaction_(transaction),
        known_(known),
        is_redis_(is_redis),
        dialect_(is_redis ? embedded_redis_dialect() : memcached_dialect()) {}

  durable::Transaction& transaction() const noexcept { return transaction_; }
  KnownRecords& known_records() const noexcept { return known_; }

  KeyState inspect(std::string_view key, Detail detail);
  Inspection read(std::span<const std::string> keys, std::string_view command);
  /// It does not use Write::before.
  Written write(const Write& write);
  Loaded load(const std::string& key);
  StoreOutcome install(const std::string& key, const Item& item);
  /// Returns the versions of the keys in the segments from `first` to `last`. A segment is a range
  /// of key hashes.
  Listing list(std::uint32_t first, std::uint32_t last);
  /// Visits the values of those segments, with one scan for each database. A value that
  /// has expired, or lacks its version as large ones and those of layout 2 do, gets version zero.
  void walk(std::uint32_t first, std::uint32_t last, const KeyVisitor& visit);
  /// Returns one page of the keys that are present. A walk begins and ends with an empty cursor.
  ScanPage scan(std::string_view cursor);

 private:
  /// It is cheapest after the key's item has been read.
  TableEntry find_entry(std::string_view key);
  bool install_value(const std::string& key, const Item& item);
  void put_entry(std::string_view key, const TableEntry& entry);
  std::optional<durable::Item> find_item(std::string_view key);
  Expiry find_expiry(std::string_view key);
  void set_expiry(std::string_view key, Expiry expiry);
  bool has_passed(Expiry expiry) const;
  /// The command runs in the database of the first of `keys`.
  std::string run(std::string_view command, std::span<const std::string> keys);
  /// Runs the commands of `write`, and updates `cas`, the CAS value of its first key.
  Written run_commands(const Write& write, std::uint64_t& cas);

  durable::Transaction& transaction_;
  KnownRecords& known_;
  const bool is_redis_;
  const Dialect& dialect_;
};

}  // namespace kvferry::convergence
