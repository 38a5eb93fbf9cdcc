// PausedReaders frees memory for a listener's other clients. While memory is short, it closes the
// clients that read nothing, and begins with the one that has the most unread replies.
//
// Pausing a reply's source keeps most slow readers within their share. It cannot do so for replies
// that arrive in one part, such as those of routes and of other nodes.
//
// Lifetime: its Service owns it.
// Threads: one worker.
#pragma once

#include <cstddef>

#include "core/base/clock.h"
#include "core/base/intrusive_list.h"
#include "core/net/timer.h"

namespace kvferry::front {

class Session;
class SessionHost;
struct SessionTag;

/// A client counts as paused once its connection has taken no data for this long. The shorter time
/// applies from kUrgentMemoryPercent on, shortly before other clients' large replies would fail.
inline constexpr base::Millis kPausedReaderTime{100};
inline constexpr base::Millis kUrgentPausedReaderTime{10};
inline constexpr std::size_t kUrgentMemoryPercent = 78;
/// The time between two closings, in which the memory of the first is freed.
inline constexpr base::Millis kPausedReaderInterval{2};

class PausedReaders {
 public:
  PausedReaders(const SessionHost& host, base::List<Session, SessionTag>& sessions);

  /// Starts the search if memory is short. Call it when unread replies grow, and periodically,
  /// because the shortage may arise on another worker.
  void review();

 private:
  bool is_memory_short() const;
  void close_largest();

  const SessionHost& host_;
  base::List<Session, SessionTag>& sessions_;
  net::Timer timer_;
};

}  // namespace kvferry::front
