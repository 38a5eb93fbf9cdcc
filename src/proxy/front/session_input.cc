// The input side of a session: when it reads, and when its client may parse.
#include <algorithm>

#include "core/base/check.h"
#include "proxy/front/client_choice.h"
#include "proxy/front/session.h"

namespace kvferry::front {

void Session::on_data(std::string_view bytes) {
  host_.stats().bytes_received.add(bytes.size());
  if (!is_open()) {
    return;
  }
  listed_.set_last_active(host_.loop().now());
  feed(bytes);
  if (bytes.size() >= net::kDirectBytesMin && is_open() &&
      (is_streaming() || (holds_ == 0 && carry_.size() >= net::kDirectBytesMin))) [[unlikely]] {
    stream_->expect_large_input();
  }
  if (is_draining_ && is_open()) [[unlikely]] {
    // More input may follow in this event-loop iteration, so the drain is checked at its end.
    host_.loop().defer(task_);
    return;
  }
  after_input();
}

std::span<char> Session::input_space(std::span<char> scratch) {
  if (const std::span<char> space = carry_.space(); !space.empty()) {
    return space;
  }
  const bool takes_all = is_streaming() || (client_ != nullptr && client_->wants_large_reads());
  return takes_all ? scratch : scratch.first(net::kReceiveBytes);
}

/// Gives the client the unparsed input and `bytes`, until it needs more or a hold applies.
void Session::feed(std::string_view bytes) {
  turn_requests_ = 0;
  is_parsing_ = true;
  carry_.feed(host_.loop().blocks(), bytes, [this](std::string_view input) {
    std::size_t taken = 0;
    while (taken < input.size()) {
      if (!is_open()) {
        return input.size();
      }
      const std::size_t part = is_held() ? 0 : consume_one(input.substr(taken));
      if (part == 0) {
        break;
      }
      taken += part;
    }
    return taken;
  });
  is_parsing_ = false;
}

/// Consumes one request, or a part of a body, from the front of `bytes`. Returns the number of
/// bytes consumed, which is 0 if the request is incomplete or must wait.
std::size_t Session::consume_one(std::string_view bytes) {
  if (skip_left_ != 0) [[unlikely]] {
    const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(skip_left_, bytes.size()));
    skip_left_ -= part;
    return part;
  }
  if (body_ != nullptr && body_->awaits_bytes()) [[unlikely]] {
    return body_->take(bytes);
  }
  if (turn_requests_ >= host_.options().requests_per_turn) {
    host_.stats().yields.add(1);
    hold(kTurn);
    host_.loop().defer(task_);
    return 0;
  }
  if (replies_.is_out_of_room()) [[unlikely]] {
    hold(kOutput);  // The store answers at once, so one iteration could buffer 320 MiB.
    return 0;
  }
  if (client_ == nullptr) [[unlikely]] {
    client_ = choose_client(*this, bytes);
    if (client_ == nullptr) {
      return bytes.size();
    }
    client_->begin();
    if (holds_ != 0 || !is_open()) {
      return 0;  // The backends are first asked whether a login is required.
    }
  }
  return client_->consume(bytes);
}

void Session::continue_parsing() {
  holds_ = static_cast<std::uint8_t>(holds_ & ~kTurn);
  if (is_open()) {
    feed({});
    after_input();
  }
}

void Session::after_input() {
  if (!is_open()) {
    carry_.clear();
    release_if_done();
    return;
  }
  if (end_if_ready() || !guard_unfinished() ||
      (host_.options().max_age.count() != 0 && end_if_aged())) {
    return;
  }
  replies_.review_room();
  if (replies_.is_out_of_room()) {
    hold(kOutput);
    on_output_grown();
    replies_.watch_output();
  }
  if (watcher() != nullptr) {
    show_state(ConnectionState::Watching);
  } else if ((holds_ & kOutput) != 0) {
    show_state(ConnectionState::Writing);
  } else {
    const bool is_partial = is_in_body() || (holds_ == 0 && !carry_.empty());
    show_state(is_partial ? ConnectionState::ReadingRequest : ConnectionState::AwaitingRequest);
  }
  update_reading();
}

/// Applies the body timeout to an incomplete buffered request if it is large, and so holds memory,
/// or if it delays a drain. Returns false if the session ends for lack of memory.
bool Session::guard_unfinished() {
  if (is_streaming() || client_ == nullptr) {
    return true;
  }
  const bool is_large = carry_.size() > call::kStreamBytesMin && !client_->limits_own_requests();
  if (holds_ != 0 || !(is_large || is_draining_)) [[likely]] {
    if (body_ != nullptr) {
      body_->stop_waiting();
    }
    return true;
  }
  if (is_large && host_.context().budget.must_drop_input(carry_.size())) {
    host_.stats().memory_refusals.add(1);
    client_->report_unfinished(ProtocolClient::Unfinished::OutOfMemory);
    end();  // The start of the next request is unknown.
    return false;
  }
  body().await();
  return true;
}

void Session::update_reading() {
  const bool can_take = !is_held() || (holds_ == kTurn && carry_.empty());
  // Keep reading during a blocking command, because only a read detects that the client has left.
  // The command must then be cancelled at the server.
  const bool wants_input =
      can_take || (client_activity().is_blocked && carry_.size() < kWaitingBytesMax);
  if (wants_input && stream_->is_reading_paused()) {
    stream_->resume_reading();
  } else if (!wants_input && !stream_->is_reading_paused()) {
    stream_->pause_reading();
  }
}

/// Returns true if a long request has been consumed in part. A watcher skips all its input.
bool Session::is_in_body() const {
  return is_streaming() || (skip_left_ != 0 && watcher() == nullptr) ||
         (client_ != nullptr && client_->is_in_request());
}

BodyStream& Session::body() {
  KVF_CHECK(client_ != nullptr);
  if (body_ == nullptr) {
    body_ = std::make_unique<BodyStream>(*client_);
  }
  return *body_;
}

}  // namespace kvferry::front
