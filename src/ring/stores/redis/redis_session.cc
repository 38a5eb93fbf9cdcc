#include "ring/stores/redis/redis_session.h"

#include <utility>

#include "core/base/check.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

void RedisSession::send(std::string_view commands) {
  if (reservations_ == 0) {
    prepare_();
    reserved().send(commands);
  } else {
    unsent_ += commands;
  }
}

void RedisSession::expect(std::size_t count, base::Millis extra_time,
                          backend::CommandConnection::OnReplies done) {
  if (reservations_ == 0) {
    prepare_();
    reserved().expect(count, extra_time, std::move(done));
    return;
  }
  waiters_.emplace_back().begin = [this, count, extra_time, commands = std::exchange(unsent_, {}),
                                   finish = std::move(done)]() mutable {
    // No batch of the replicated log may be running. Between a batch's round trips, the stored
    // versions of its keys may be wrong, and other operations must not see them.
    KVF_AUDIT(reservations_ == 0);
    prepare_();
    reserved().send(commands);
    reserved().expect(count, extra_time, std::move(finish));
  };
}

void RedisSession::reserve(base::Callback<void()> begin) {
  if (waiters_.empty()) {
    ++reservations_;
    begin();
  } else {
    waiters_.push_back({.reserves = true, .begin = std::move(begin)});
  }
}

void RedisSession::release() {
  KVF_CHECK(reservations_ > 0);
  // No caller may be between send() and expect() here. Its group of commands would be sent in two
  // parts, and other commands could come in between.
  KVF_AUDIT(unsent_.empty());
  --reservations_;
  while (!waiters_.empty() && (reservations_ == 0 || waiters_.front().reserves)) {
    Waiter next = std::move(waiters_.front());
    waiters_.pop_front();
    reservations_ += next.reserves ? 1U : 0U;
    next.begin();
  }
}

}  // namespace kvferry::convergence
