// StandardError: writes to standard error without ever blocking the caller.
//
// A pipe, socket or terminal blocks when its reader stops. The descriptor cannot be made
// non-blocking, because other processes share that flag, so a thread of its own writes to it. A
// plain file is written directly.
//
// Limits:  kStandardErrorQueueBytesMax wait for the reader; further text is refused.
// Threads: write() may be called from any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <thread>

namespace kvferry::cli {

inline constexpr std::size_t kStandardErrorQueueBytesMax = std::size_t{2} << 20;

class StandardError {
 public:
  StandardError();
  /// Calls flush(), and abandons what the reader has not taken by then.
  ~StandardError();
  StandardError(const StandardError&) = delete;
  StandardError& operator=(const StandardError&) = delete;

  /// Returns false if `text` is lost, because the queue is full or the last write failed.
  bool write(std::string_view text);
  /// Waits until the queue is written, but gives up after a second. Returns true if it is written.
  bool flush();

 private:
  struct Queue;

  std::shared_ptr<Queue>
      queue_;  // Null for a plain file. A blocked thread may outlive this object.
  std::thread thread_;
};

}  // namespace kvferry::cli
