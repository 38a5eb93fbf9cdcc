// NearFlash: the reads of one near cache that wait for their copy to arrive from flash.
// A near cache keeps copies of backends' values in the proxy, and may move them to a file (flash).
//
// A waiting read starts again when its copy has arrived. If it starts again earlier, it misses and
// goes to the backend, which is how it stays ahead of its client's next write
// (store/local/flash/write_barrier.h).
//
// Lifetime: The FlashReads and the store outlive it. No read may wait when it is destroyed.
// Threads:  One worker.
#pragma once

#include <list>
#include <string_view>

#include "core/base/callback.h"
#include "store/cache/store.h"
#include "store/local/flash/flash_reads.h"
#include "store/local/flash/flash_values.h"

namespace kvferry::route {

class NearFlash {
 public:
  NearFlash(local::FlashReads& reads, store::Store& store) : reads_(reads), store_(store) {}

  /// Works like Store::read(). If the result has `is_on_flash`, wait() may follow.
  store::ReadResult read(std::string_view key, const store::ReadOptions& options, base::Instant now,
                         store::ItemVisitor visit);
  /// Makes `restart` run when the copy of the last read() has arrived. It must call read() first.
  /// Returns false if that read has waited before, and so has to miss.
  /// After true, `restart` runs once, later, and what it refers to must live until then.
  bool wait(int client_fd, base::Callback<void()> restart);

 private:
  struct Wait {
    explicit Wait(NearFlash& flash);
    void on_ready() { owner.restart(*this); }

    NearFlash& owner;
    local::FlashValues values;
    std::list<Wait>::iterator place{};
    base::Callback<void()> restart{};
  };

  void restart(Wait& wait);

  local::FlashReads& reads_;
  store::Store& store_;
  std::list<Wait> spare_;  // It has at most one element, which read() uses.
  std::list<Wait> waits_;
  Wait* restarted_ = nullptr;  // The next read() uses this one instead.
  bool may_wait_ = false;
};

}  // namespace kvferry::route
