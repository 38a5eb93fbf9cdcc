// PendingReads: the reads that may still fail over to another replica, by client and key.
//
// A read that fails over reaches the other replica behind the writes that its client has sent in
// the meantime. If one of them changed a key of the read, the reply would show the client's own
// future. Such a read is marked as overtaken, and fails instead.
//
// Lifetime:  the table outlives its tickets.
// Memory:    a ticket keeps its entries from one request to the next.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/protocol/memcache/request.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::ring {

class PendingReads {
  struct InBucket;
  /// One key of one read.
  struct Entry : base::ListHook<InBucket> {
    call::ClientId client = 0;
    std::uint64_t key_hash = 0;
    bool is_overtaken = false;
  };

 public:
  /// The registration of one read.
  class Ticket {
   public:
    /// Whether the client has sent a write of one of the read's keys since add().
    bool is_overtaken() const noexcept;

   private:
    friend class PendingReads;
    std::vector<Entry> entries_;  // Only the first key_count_ are in use.
    std::size_t key_count_ = 0;
  };

  /// Registers `read` of `client`. `ticket` must not be registered already.
  void add(Ticket& ticket, call::ClientId client, const redis::Request& read);
  void add(Ticket& ticket, call::ClientId client, const memcache::Request& read);
  /// Does nothing if `ticket` is not registered.
  void remove(Ticket& ticket) noexcept;

  /// Marks the reads of `client` that share a key with `write`. A write without keys, such as
  /// FLUSHALL, marks all reads of `client`.
  void on_write(call::ClientId client, const redis::Request& write);
  void on_write(call::ClientId client, const memcache::Request& write);

 private:
  using Bucket = base::List<Entry, InBucket>;

  static constexpr std::size_t kBucketCount = 1024;

  std::span<const std::uint64_t> hash_keys(const redis::Request& request);
  void add(Ticket& ticket, call::ClientId client, std::span<const std::uint64_t> key_hashes);
  Bucket& bucket_of(call::ClientId client, std::uint64_t key_hash);
  /// Marks the entries of `client` in `bucket` that have `key_hash`, or all of them if it is null.
  static void overtake(Bucket& bucket, call::ClientId client, const std::uint64_t* key_hash);

  std::vector<Bucket> buckets_;  // Allocated by the first read.
  std::size_t ticket_count_ = 0;
  // Scratch space of hash_keys().
  redis::KeyPlaces keys_;
  std::vector<std::uint64_t> key_hashes_;
};

}  // namespace kvferry::ring
