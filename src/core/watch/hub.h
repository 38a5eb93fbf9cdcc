// Hub delivers log lines to the clients that have sent `watch` or MONITOR.
//
//   producer --write()--> Feed of each watcher of the stream --take()--> its session
//                            \--was empty: wake()--> the loop of that session
//
// Source: memcached's `watch` command. A line is "ts=S.U gid=N <fields>\n". The microseconds are
// not padded, and gid numbers all lines of the process in delivery order.
// Threads: any. A lock is taken only if the stream has a watcher.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/watch/streams.h"

namespace kvferry::watch {

inline constexpr std::size_t kWatchersMax = 20;
/// Limits the unread bytes of one watcher. Further lines are skipped and counted.
inline constexpr std::size_t kFeedBytesMax = std::size_t{256} * 1024;
/// Longer fields are truncated.
inline constexpr std::size_t kFieldsBytesMax = 4096;

/// Buffers the lines of one watcher.
class Feed {
 public:
  using Wake = std::function<void()>;
  Feed(StreamMask mask, Wake wake) : mask_(mask), wake_(std::move(wake)) {}

  /// Removes and returns the buffered lines, preceded by "skipped=<n>\n" if any were lost.
  std::string take();
  /// Acts like take(), but reports the number of lost lines in `skipped`.
  std::string take(std::uint64_t& skipped);

 private:
  friend class Hub;
  /// Returns false if the line was skipped.
  bool append(std::string_view line);

  const StreamMask mask_;
  const Wake wake_;
  std::mutex mutex_;  // Taken within the hub's.
  std::string lines_;
  std::uint64_t skipped_ = 0;
  std::vector<std::string> sources_;  // Under the hub's lock.
};

struct HubStats {
  std::uint64_t written = 0;  // Lines that had at least one watcher.
  std::uint64_t sent = 0;     // Copies of lines given to watchers.
  std::uint64_t skipped = 0;  // Copies that did not fit.
  std::uint64_t watchers = 0;
};

class Hub {
 public:
  /// `clock` supplies the timestamps, and must be thread-safe.
  using Clock = base::WallTime (*)();
  explicit Hub(Clock clock) noexcept : clock_(clock) {}

  /// Returns whether `stream` has a watcher. Check this before formatting a line.
  bool wants(Stream stream) const noexcept {
    return (mask_.load(std::memory_order_relaxed) & mask_of(stream)) != 0;
  }
  /// `fields` begin with "type=" and have no line end. A line with a `source` reaches only the
  /// feeds that have been given that source.
  void write(Stream stream, std::string_view fields, std::string_view source = {});
  /// Delivers `line`, which includes its line ending, unchanged.
  void write_line(Stream stream, std::string_view line, std::string_view source = {});

  /// Adds a watcher, or returns null if there are already kWatchersMax. `wake` is called when the
  /// feed stops being empty, on the writer's thread and without the feed's lock.
  /// It runs under the hub's lock, so it must not call the hub.
  std::shared_ptr<Feed> subscribe(StreamMask mask, Feed::Wake wake);
  void set_sources(Feed& feed, std::vector<std::string> sources);
  /// After this call, `feed` receives no lines and its `wake` is not called.
  void unsubscribe(const std::shared_ptr<Feed>& feed);

  HubStats stats();

 private:
  void renew_mask();
  void pass_on(Stream stream, std::string_view line, std::string_view source);  // Under the lock.

  const Clock clock_;
  std::atomic<StreamMask> mask_{0};
  std::mutex mutex_;
  std::vector<std::shared_ptr<Feed>> feeds_;
  std::uint64_t last_gid_ = 0;
  HubStats stats_;
};

}  // namespace kvferry::watch
