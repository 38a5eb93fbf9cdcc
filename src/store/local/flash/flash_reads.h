// FlashReads: a worker's flash::Reader, connected to its event loop.
// It reads the values that the store has moved to a file, without blocking the worker.
//
// Lifetime: The loop, the log and the target outlive it, and it outlives all FlashValues that use
//           it.
// Threads:  One worker.
#pragma once

#include <memory>

#include "core/base/delegate.h"
#include "core/base/intrusive_list.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "store/flash/reader.h"
#include "store/local/store_target.h"

namespace kvferry::local {

class FlashValues;
struct FlashValuesTag;

class FlashReads {
 public:
  /// `target` supplies the store's time and keeps the counters.
  /// REQUIRES: The target's store has a flash log.
  static base::Result<std::unique_ptr<FlashReads>> open(net::Loop& loop, base::MemoryBudget& budget,
                                                        StoreTarget& target, bool tries_page_cache);
  FlashReads(std::unique_ptr<flash::Reader> reader, base::MemoryBudget& budget,
             StoreTarget& target);
  FlashReads(const FlashReads&) = delete;
  FlashReads& operator=(const FlashReads&) = delete;
  ~FlashReads();

  /// Sets what runs after notify_on_room(). It may also run at other times.
  void set_room_callback(base::Delegate<void()> callback) { on_room_ = callback; }
  /// Requests the room callback for when the flash tier has next tried to free memory.
  void notify_on_room() { reader_->notify_on_room(); }
  bool has_optional_waits() const noexcept { return !optional_.empty(); }
  /// Cancels the reads that FlashValues::make_optional() has marked with `client_fd`, and wakes the
  /// objects that wait for them.
  void end_optional_waits(int client_fd);
  /// Cancels all reads, and wakes the objects that wait for them.
  void shut();

 private:
  friend class FlashValues;

  void on_readable(unsigned events);
  static void end_waits(base::List<FlashValues, FlashValuesTag>& list);

  std::unique_ptr<flash::Reader> reader_;
  base::MemoryBudget& budget_;
  StoreTarget& target_;
  std::unique_ptr<net::FdWatch> watch_;
  base::Delegate<void()> on_room_;
  base::List<FlashValues, FlashValuesTag> waiting_;
  base::List<FlashValues, FlashValuesTag> optional_;
};

}  // namespace kvferry::local
