// Reader: reads entries of a log for one worker, without blocking it.
//
// Call try_read() first, which succeeds when the kernel's page cache has the entry. Otherwise
// start() a Read. The worker's loop watches descriptor(), and calls poll() when it is readable.
// At most kReadsMax reads are at the disk, in one buffer of the log's write buffer size (at least
// kReadBufferBytesMin). Further reads wait in order. No call allocates.
//
// Lifetime: The log outlives the reader. The destructor waits for reads that are at the disk, and
//           calls no on_fetched().
// Threads:  One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "core/base/intrusive_list.h"
#include "core/base/result.h"
#include "store/flash/entry.h"

namespace kvferry::flash {

class Log;
struct ReadTag;

inline constexpr std::size_t kReadsMax = 64;
inline constexpr std::size_t kReadBufferBytesMin = std::size_t{2} << 20;

/// One read, which its caller owns. It must end or be cancelled before it is destroyed.
class Read : public base::ListHook<ReadTag> {
 public:
  /// Reader::poll() calls this once. `fetched.value` is valid only during the call, which may
  /// start and cancel reads, call try_read(), and destroy this object, but not the reader.
  virtual void on_fetched(const Fetched& fetched) = 0;
  bool is_pending() const noexcept { return is_pending_; }

 protected:
  virtual ~Read() = default;

 private:
  friend class Reader;

  Entry entry_{};
  bool is_pending_ = false;
};

struct ReaderOptions {
  bool may_use_uring = true;     // Otherwise, or if the kernel refuses, the log's threads read.
  bool tries_page_cache = true;  // If false, try_read() never reads.
};

class Reader {
 public:
  static base::Result<std::unique_ptr<Reader>> create(Log& log, const ReaderOptions& options);
  struct State;
  explicit Reader(std::unique_ptr<State> state);
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;
  ~Reader();

  /// An eventfd that the reader owns.
  int descriptor() const noexcept;
  bool uses_uring() const noexcept;

  /// Returns the outcome if that takes no waiting. Its value is valid until the next try_read().
  std::optional<Fetched> try_read(const Entry& entry);
  /// Starts `read`, which must not be pending. It never calls on_fetched() itself.
  void start(Read& read, const Entry& entry);
  /// Forgets `read` at once, if it is pending.
  void cancel(Read& read) noexcept;
  /// Clears the descriptor, and delivers the reads that have ended.
  void poll();

  /// Makes the descriptor readable once, when the log has next tried to free memory. Call it after
  /// store::Store::should_wait() has returned true, and ask the store again after poll().
  void notify_on_room();

 private:
  void submit_waiting();

  std::unique_ptr<State> state_;
};

}  // namespace kvferry::flash
