#include "proxy/front/paused_readers.h"

#include "core/net/socket.h"
#include "proxy/front/output_room.h"
#include "proxy/front/session.h"

namespace kvferry::front {

PausedReaders::PausedReaders(const SessionHost& host, SessionList& sessions)
    : host_(host),
      sessions_(sessions),
      timer_(net::Timer::Callback::to<&PausedReaders::close_largest>(this)) {}

bool PausedReaders::is_memory_short() const {
  return is_memory_above(host_.context().budget, kSpillMemoryPercent);
}

void PausedReaders::review() {
  if (!timer_.is_armed() && host_.options().closes_paused_readers && is_memory_short()) {
    host_.loop().timers().arm(timer_, host_.loop().now() + kPausedReaderInterval);
  }
}

void PausedReaders::close_largest() {
  host_.loop().blocks().trim(true);  // Free blocks count against the limit too.
  if (!is_memory_short()) {
    return;
  }
  const base::Millis pause = is_memory_above(host_.context().budget, kUrgentMemoryPercent)
                                 ? kUrgentPausedReaderTime
                                 : kPausedReaderTime;
  Session* largest = nullptr;
  bool has_backlog = false;
  visit_sessions(sessions_, [&](Session& session) {
    const std::size_t bytes = session.replies().held_bytes();
    if (bytes < kOutputWindowBytes) {
      return;
    }
    has_backlog = true;
    if ((largest == nullptr || bytes > largest->replies().held_bytes()) &&
        session.stream().output_bytes() != 0 &&
        net::time_without_sending(session.stream().fd()).value_or(pause) >= pause) {
      largest = &session;
    }
  });
  if (largest != nullptr) {
    largest->on_stalled();
  }
  if (has_backlog) {
    review();
  }
}

}  // namespace kvferry::front
