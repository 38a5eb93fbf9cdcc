#include "proxy/front/body_stream.h"

#include <algorithm>
#include <utility>

namespace kvferry::front {

void BodyStream::begin(call::Call& call, std::uint64_t bytes, std::string_view trailer) {
  call.body_source = this;
  call_ = &call;
  left_ = bytes;
  trailer_ = trailer;
}

void BodyStream::on_head_sent() {
  if (call_ != nullptr && call_->body_waits) {
    session_.hold(SessionPort::kBody);
    stop_waiting();
  } else if (call_ != nullptr) {
    await();
  }
}

std::size_t BodyStream::take(std::string_view bytes) {
  const std::string_view part = bytes.substr(0, left_);
  left_ -= part.size();
  if (left_ != 0 || trailer_.empty()) {
    pass(part, left_ == 0);
    return part.size();
  }
  call_->body_sink->on_body(*call_, part, false);
  if (call_ != nullptr) {
    pass(trailer_, true);
  }
  return part.size();
}

void BodyStream::pass(std::string_view bytes, bool is_last) {
  call::Call& call = *call_;
  if (is_last) {
    // Later requests wait for this reply, because the body used another backend connection.
    end();
    session_.hold(SessionPort::kBarrier);
  }
  const call::Flow flow = call.body_sink->on_body(call, bytes, is_last);
  if (call_ == nullptr) {
    return;  // The call is answered, or that was the last part.
  }
  if (flow == call::Flow::Pause) {
    session_.hold(SessionPort::kBody);
    stop_waiting();  // The target causes this wait, not the client.
    return;
  }
  due_bytes_ -= std::min(bytes.size(), due_bytes_);
  if (due_bytes_ == 0) {
    await();
  }
}

std::uint64_t BodyStream::end() {
  stop_waiting();
  call_ = nullptr;
  return std::exchange(left_, 0);
}

void BodyStream::drop_rest() {
  session_.skip_input(end());
  client_.on_body_dropped();
  session_.unhold(SessionPort::kBody);
}

bool BodyStream::lose() {
  call::Call* const call = call_;
  if (call == nullptr) {
    return false;
  }
  end();
  if (call->body_sink == nullptr) {
    return false;
  }
  call->body_sink->on_body_lost(*call);
  return true;
}

void BodyStream::await() {
  const SessionHost& host = session_.host();
  due_bytes_ = kBodyProgressBytes;
  host.loop().timers().arm(timer_, host.loop().now() + host.options().body_timeout);
}

/// Ends the session of a client that sends too slowly, because its body occupies a backend
/// connection. No later request could be parsed without the rest of the body.
void BodyStream::on_late() {
  if (!session_.is_open() && call_ == nullptr) {
    return;
  }
  session_.host().stats().bodies_stalled.add(1);
  if (call_ == nullptr) {
    client_.report_unfinished(ProtocolClient::Unfinished::Late);
  } else {
    if (!call_->is_passed) {
      client_.report_late_body(*call_);
    }
    call_->quiet = call::Quiet::All;  // Suppresses the target's own error for the lost body.
  }
  session_.end();
}

void BodyStream::resume_body(call::Call& call) {
  if (&call == call_) {
    await();
  }
  session_.unhold(SessionPort::kBody);
}

void BodyStream::discard_body(call::Call& call) {
  if (&call == call_) {
    session_.hold(SessionPort::kBarrier);
    drop_rest();
  }
}

}  // namespace kvferry::front
