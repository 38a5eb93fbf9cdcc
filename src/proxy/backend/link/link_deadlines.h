// LinkDeadlines fails the calls of a Link that have waited for as long as they may. It closes the
// connection if the backend has owed a reply for stall_timeout.
//
// Threads: one worker.
#pragma once

#include "core/net/timer.h"
#include "proxy/backend/link/link_connection.h"

namespace kvferry::backend {

class LinkDeadlines {
 public:
  LinkDeadlines(LinkState& link, LinkConnection& connection)
      : link_(link),
        connection_(connection),
        timer_(net::Timer::Callback::to<&LinkDeadlines::on_timer>(this)) {}

  /// Arms the timer for the next deadline, if there is one.
  void arm();
  bool is_armed() const { return timer_.is_armed(); }
  void cancel() { timer_.cancel(); }

 private:
  void on_timer();
  void expire_unsent();
  void expire_front();
  void expire_replies();
  void give_up(call::Call& call);
  /// Reports the requests that have waited for `limit`, before they fail.
  void note_timeouts(base::Millis limit);
  void note_lateness();
  base::Millis call_time_max() const;
  base::Millis oldest_reply_wait() const;

  LinkState& link_;
  LinkConnection& connection_;
  net::Timer timer_;
  base::SteadyTime late_since_{};  // When timeouts were last reported to the host.
};

}  // namespace kvferry::backend
