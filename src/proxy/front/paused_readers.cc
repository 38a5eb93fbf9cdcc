#include "proxy/front/paused_readers.h"

#include "core/net/socket.h"
#include "proxy/front/output_room.h"
#include "proxy/front/service.h"
#include "proxy/front/session.h"

namespace kvferry::front {

PausedReaders::PausedReaders(Service& service, const ServiceContext& context)
    : service_(service),
      context_(context),
      timer_(net::Timer::Callback::to<&PausedReaders::close_largest>(this)) {}

bool PausedReaders::is_memory_short() const {
  return is_memory_above(context_.budget, kSpillMemoryPercent);
}

void PausedReaders::review() {
  if (!timer_.is_armed() && service_.options().closes_paused_readers && is_memory_short()) {
    context_.loop.timers().arm(timer_, context_.loop.now() + kPausedReaderInterval);
  }
}

void PausedReaders::close_largest() {
  context_.loop.blocks().trim(true);  // Free blocks count against the limit too.
  if (!is_memory_short()) {
    return;
  }
  const base::Millis pause = is_memory_above(context_.budget, kUrgentMemoryPercent)
                                 ? kUrgentPausedReaderTime
                                 : kPausedReaderTime;
  Session* largest = nullptr;
  bool has_backlog = false;
  service_.for_each_session([&](Session& session) {
    const std::size_t bytes = session.replies_.held_bytes();
    if (bytes < kOutputWindowBytes) {
      return;
    }
    has_backlog = true;
    if ((largest == nullptr || bytes > largest->replies_.held_bytes()) &&
        session.stream_->output_bytes() != 0 &&
        net::time_without_sending(session.stream_->fd()).value_or(pause) >= pause) {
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
