// CallbackThread: the event loop on which local clients and dispatchers do their I/O, and on which
// the embedding program's callbacks run.
// A dispatcher is a backend that the embedding program implements.
//
// Threads: the server's control thread creates and destroys it, and posts work to mailbox().
#pragma once

#include <functional>
#include <memory>
#include <thread>
#include <unordered_map>

#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/loop.h"

namespace kvferry::embed {

class CallbackThread {
 public:
  static base::Result<std::unique_ptr<CallbackThread>> start();
  /// Destroys what the thread keeps, on that thread, and waits for it to end.
  ~CallbackThread();
  CallbackThread(const CallbackThread&) = delete;
  CallbackThread& operator=(const CallbackThread&) = delete;

  /// Returns true on the callback thread of any server.
  static bool is_current();

  std::shared_ptr<net::Mailbox> mailbox() const { return mailbox_; }

  // Only the thread itself calls these.

  net::Loop& loop() { return *loop_; }
  /// Owns `object` until release() or the end of the thread.
  void keep(std::shared_ptr<void> object);
  void release(const void* object);

 private:
  CallbackThread() = default;
  void run();

  // The pools' queue limits and kClientRequestsMax bound what this thread buffers.
  base::MemoryBudget budget_{0};
  std::unique_ptr<net::Loop> loop_;
  std::shared_ptr<net::Mailbox> mailbox_;
  std::unordered_map<const void*, std::shared_ptr<void>> kept_;
  std::thread thread_;
};

}  // namespace kvferry::embed
