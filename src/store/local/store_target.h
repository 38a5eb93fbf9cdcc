// StoreTarget: the embedded store as a target for memcached requests.
//
// It answers within send(), unless a value is still arriving or the sink pauses the reply.
//
// Source:  memcached protocol.txt; docs/reference/commands.md.
// Errors:  The texts are those of a memcached server, not of its proxy.
// Threads: One worker, which has its own counters. The store itself is shared by all workers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/base/slab_pool.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/memcache/request.h"
#include "store/cache/store.h"
#include "store/local/near_stores.h"
#include "store/local/prefix_stats.h"
#include "store/local/reply_text.h"
#include "store/local/store_clock.h"
#include "store/local/store_command_stats.h"
#include "store/local/store_dump.h"
#include "store/local/store_events.h"
#include "store/local/store_transfers.h"

namespace kvferry::script {
struct Shared;
}  // namespace kvferry::script

namespace kvferry::local {

class FlashReads;

struct StoreTargetOptions {
  bool is_flush_enabled = true;
  bool is_dump_enabled = true;
  watch::Hub* watch = nullptr;        // Receives the events of items; may be null.
  PrefixStats* prefixes = nullptr;    // Null disables counting by prefix.
  NearStores* near_stores = nullptr;  // flush_all flushes these too; may be null.
  const StoreClock* clock =
      nullptr;  // For Redis clients; null selects a clock that tests cannot move.
  script::Shared* scripts = nullptr;  // For Redis clients; null gives the target its own.
};

class StoreTarget final : public call::Target {
 public:
  using call::Target::send;
  /// `store` and `budget` outlive the target.
  /// So do the objects that `options` points to.
  StoreTarget(store::Store& store, base::MemoryBudget& budget, const StoreTargetOptions& options);
  /// No call may be unanswered.
  ~StoreTarget() override;

  /// Sets the time at which requests are served. Call it whenever the clock's second changes.
  void set_now(base::Instant now) noexcept { now_ = now; }
  base::Instant now() const noexcept { return now_; }

  void send(call::Call& call, const memcache::Request& request) override;

  /// Deletes the item of the decoded `key`, because a new value for it was refused before this
  /// target.
  void forget(std::string_view key);
  /// Does the same for a value that the parser refused as too large, and counts the refusal.
  void on_value_too_large(std::string_view key);

  const StoreCommandStats& stats() const noexcept { return stats_; }
  StoreCommandStats& stats() noexcept { return stats_; }
  store::Store& store() noexcept { return store_; }
  /// The worker's reader for the flash tier, which its near caches use too. It is null without one.
  FlashReads* flash_reads() const noexcept { return flash_reads_; }
  void set_flash_reads(FlashReads* reads) noexcept { flash_reads_ = reads; }
  /// Frees the memory of finished transfers. Call it about once a second.
  void trim() noexcept;

 private:
  friend class Delivery;
  friend class Upload;
  struct GetVisit;
  struct MetaGetVisit;
  struct DebugVisit;

  // Classic commands.
  void on_retrieval(call::Call& call, const memcache::Request& request);
  void on_storage(call::Call& call, const memcache::Request& request);
  void on_arith(call::Call& call, const memcache::Request& request);
  void on_touch(call::Call& call, const memcache::Request& request);
  void on_delete(call::Call& call, const memcache::Request& request);
  void on_flush_all(call::Call& call, const memcache::Request& request);
  void on_dump(call::Call& call, const memcache::Request& request);
  void forget_dump(StoreDump& dump);

  /// Returns whether `watch` or `stats detail` needs to see each command.
  bool is_observed() const noexcept {
    return events_.wants(watch::Stream::Fetchers) ||
           (options_.prefixes != nullptr && options_.prefixes->is_on());
  }
  void observe(const call::Call& call, const memcache::Request& request);
  void observe_key(memcache::Command command, int client_fd, std::string_view key);
  void report_stored(const call::Call& call, const StorageOrder& order,
                     const store::StoreResult& result) const;
  void report_deleted(std::string_view key, std::string_view command,
                      const store::DeleteResult& result) const;

  // Meta commands.
  void on_meta(call::Call& call, const memcache::Request& request);
  void on_meta_get(call::Call& call, const memcache::Request& request, std::string_view key,
                   const memcache::MetaFlags& flags);
  void on_meta_set(call::Call& call, const memcache::Request& request, std::string_view key,
                   const memcache::MetaFlags& flags);
  void on_meta_delete(call::Call& call, const memcache::Request& request, std::string_view key,
                      const memcache::MetaFlags& flags);
  void on_meta_arith(call::Call& call, const memcache::Request& request, std::string_view key,
                     const memcache::MetaFlags& flags);
  void on_meta_debug(call::Call& call, std::string_view key);
  void add_item_flags(const store::ItemView& item, const memcache::MetaFlags& flags);
  base::Instant instant_of(std::int64_t exptime) const noexcept {
    return base::instant_of_exptime(exptime, now_, store_.wall_offset());
  }
  void add_exptime(base::Instant exptime);
  void add_key(std::string_view key, bool is_base64);
  void add_echoes(const memcache::MetaFlags& flags, char letter, std::string_view key,
                  bool is_base64);
  void add_request_echoes(const memcache::Request& request, const memcache::MetaFlags& flags);
  void answer_number(call::Call& call, std::string_view key, const memcache::MetaFlags& flags,
                     const store::ArithResult& result);

  // Storing, in one step or more.
  void run_storage(call::Call& call, const memcache::Request& request, const StorageOrder& order);
  void begin_upload(call::Call& call, const StorageOrder& order, std::uint64_t value_bytes);
  void finish_upload(call::Call& call, Upload& upload);
  void answer_stored(call::Call& call, const StorageOrder& order, const store::StoreResult& result);
  memcache::ReplyCode compose_stored(const call::Call& call, const StorageOrder& order,
                                     const store::StoreResult& result);
  memcache::ReplyCode compose_meta_stored(const StorageOrder& order,
                                          const store::StoreResult& result);
  void count_arith(store::ArithStatus status, bool is_decrement);
  void count_stored(const StorageOrder& order, const store::StoreResult& result);

  // Replies in parts.
  void continue_retrieval(call::Call& call, Retrieval* retrieval, Delivery* delivery);
  void look_up(std::string_view key, Retrieval& retrieval, call::Call& call, Delivery*& delivery);
  void count_read(const store::ReadResult& result, bool is_touch);
  bool send_value(Delivery& delivery);
  void send_lent_value(call::Call& call, Retrieval& retrieval, std::string_view value);
  static call::Flow send_part(call::Call& call, Retrieval& retrieval, std::string_view bytes,
                              bool is_last);
  Delivery& need_delivery(call::Call& call, Delivery*& delivery);
  void release(Delivery& delivery) noexcept;
  void release(Upload& upload) noexcept;

  void answer_text(call::Call& call, memcache::ReplyCode code);

  store::Store& store_;
  StoreTargetOptions options_;
  FlashReads* flash_reads_ = nullptr;
  StoreEvents events_;
  std::vector<std::unique_ptr<StoreDump>> dumps_;  // Those in progress.
  base::Instant now_{1};
  StoreCommandStats stats_;
  base::SlabPool deliveries_;
  base::SlabPool uploads_;
  ReplyText text_;
};

}  // namespace kvferry::local
