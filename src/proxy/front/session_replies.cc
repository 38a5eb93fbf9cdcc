// From reply parts back to bytes in request order: the output side of a session.
#include <limits>
#include <utility>

#include "proxy/front/redis/console.h"
#include "proxy/front/redis/request_log.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/session.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using call::ReplyPart;

Flow Session::on_reply(Call& call, const ReplyPart& part) {
  if (part.is_first) {
    call.is_hidden = call.quiet != call::Quiet::No && part.origin != call::ReplyOrigin::Script &&
                     call::is_hidden(call.quiet, part.code);
  }
  if (part.is_last) {
    ServiceStats& stats = *service_.stats_;
    stats.replies[static_cast<std::size_t>(part.code)].add(1);
    if (part.failure) [[unlikely]] {
      stats.forward_errors.add(1);
    }
    net::Loop& loop = service_.context_.loop;
    // Requests that reach no server fail at once, and would make an outage look like a speed-up.
    if (!part.failure || part.failure.may_have_run) {
      stats.latencies.record(call.command, loop.now() - call.origin.started);
    }
    if (loop.now() == call.origin.started && !part.failure) {
      loop.batcher().note_immediate_reply();
    }
    const Console* const console = service_.context_.console;
    const base::Nanos taken = loop.now() - call.origin.started;
    if (console != nullptr && taken >= console->slow_log.threshold()) [[unlikely]] {
      RequestLog(service_.context_, peer_, nullptr, 0, service_.pool_name_)
          .record_memcached(call, taken, service_.pool_id_);
    }
    if (call.command == memcache::Command::LruCrawler &&
        service_.options_.words == memcache::ErrorWords::Proxy &&
        (part.failure || memcache::is_error(part.code)) && call.next_at_owner == nullptr)
        [[unlikely]] {
      limit_wait_for_dump();
    }
  }
  return take_reply(call, part);
}

/// Writes a part of the oldest call's reply, and buffers a part of any later one.
Flow Session::take_reply(Call& call, const ReplyPart& part) {
  return &call == queue_.front() ? on_front_reply(call, part) : on_early_reply(call, part);
}

/// Returns the error that replaces a reply which broke off before any of it was sent.
std::string_view Session::cut_line() const {
  return wire_ == Wire::Resp ? RespClient::kCutLine : service_.options_.cut_line;
}

/// Returns true if the client's unread output exceeds half of the memory limit. Pausing cannot
/// prevent that for replies that arrive in one part, such as those of other nodes.
bool Session::hoards_memory() const {
  const std::size_t unread = stream_->output_bytes();
  if (unread <= 2 * call::kSpillBytesMax) [[likely]] {
    return false;
  }
  const std::size_t limit = service_.context_.budget.limit_bytes();
  return limit != 0 && unread > limit / 2;
}

/// Returns true if the replies that wait behind an earlier one use too much memory. Each has its
/// own limit, but there may be a thousand. Together they may use one client's share of the memory,
/// or only the limit of one reply while memory is short.
bool Session::hoards_early_replies() const {
  if (early_bytes_ == 0) [[likely]] {
    return false;
  }
  const bool is_short = wire_ == Wire::Resp ? is_memory_above(kSpillMemoryPercent)
                                            : service_.context_.budget.is_exhausted();
  return early_bytes_ > (is_short ? service_.options_.reply_buffer_bytes : output_bytes_max());
}

/// A Redis client with more of its pipeline waiting may not read before it has sent all of it.
/// Its replies are buffered at once, because a pause would block the other clients of the link.
bool Session::starts_spilling() {
  if (wire_ != Wire::Resp || carry_.empty() || stream_->output_bytes() > spill_bytes_max()) {
    return false;
  }
  is_spilling_ = true;
  return true;
}

Flow Session::on_front_reply(Call& call, const ReplyPart& part) {
  const bool is_shown = phase_ != Phase::Dead && !call.is_hidden;
  if (!part.is_last) {
    if (is_shown && !call.is_passed && !part.is_sure) {
      keep(call, part.bytes);
      pass_stash(call);
    } else if (is_shown) {
      pass_stash_whole(call);
      write(part.bytes);
    }
    if (phase_ != Phase::Dead && stream_->output_bytes() > output_window() && !starts_spilling()) {
      pause(call);
      return Flow::Pause;
    }
    return Flow::Continue;
  }
  if (part.is_broken && is_shown &&
      (call.is_passed || (is_draining_ && part.bytes.starts_with("-UNBLOCKED")))) {
    pop_front();
    // Close after the earlier replies, because a part of this one has already been sent, or because
    // the client was blocked on a target that is stopping.
    die("error", Farewell::SendOutput);
    return Flow::Continue;
  }
  if (is_shown && hoards_memory()) [[unlikely]] {
    pop_front();
    on_stalled();
    return Flow::Continue;
  }
  if (is_shown) {
    if (part.is_broken) {
      call.stash.clear();
    } else if (!call.stash.empty()) {
      pass_stash_whole(call);
    }
    write(part.is_broken && part.bytes.empty() ? cut_line() : part.bytes);
  }
  pop_front();
  pass_stashes();
  on_answered();
  return Flow::Continue;
}

Flow Session::on_early_reply(Call& call, const ReplyPart& part) {
  const bool is_shown = phase_ != Phase::Dead && !call.is_hidden;
  if (part.is_broken) {
    call.stash.clear();
  }
  const std::string_view bytes = part.is_broken && part.bytes.empty() ? cut_line() : part.bytes;
  if (is_shown && part.is_last && call.stash.empty() && bytes.size() - 1 < call::Brief::kBytesMax) {
    call.brief.keep(bytes);
    call.has_brief_reply = true;
  } else if (is_shown) {
    keep(call, bytes);
  }
  if (part.is_last) {
    call.is_done = true;
    call.is_paused = false;  // Its source no longer refers to the call.
    early_bytes_ += call.stash.size();
  } else if (hoards_early_replies() ||
             call.stash.size() >
                 (is_spilling_ ? spill_bytes_max() : service_.options_.reply_buffer_bytes)) {
    mark_paused(call);
    return Flow::Pause;
  }
  return Flow::Continue;
}

void Session::on_blocked(Call& call) {
  if (phase_ == Phase::Dead || !call.is_paused) {
    return;
  }
  if (&call != queue_.front()) {
    if (hoards_early_replies()) {
      on_stalled();  // It has used its buffer share, and the wait for earlier replies is unbounded.
      return;
    }
    // The reply waits for earlier ones and not for the client, so buffer more of it, up to a limit.
    if (call.stash.size() > spill_bytes_max()) {
      return;
    }
  } else if (stream_->output_bytes() > spill_bytes_max() ||
             service_.context_.budget.is_exhausted()) {
    on_stalled();
    return;
  }
  is_spilling_ = true;
  call.is_paused = false;
  call.source->resume(call);
}

void Session::keep(Call& call, std::string_view bytes) {
  call.stash.append(service_.context_.loop.blocks(), bytes);
}

/// Writes the buffered part of the oldest call's reply once it is complete or large. Until then, a
/// reply that breaks off can still be replaced by an error line.
void Session::pass_stash(Call& call) {
  if (call.is_done || call.stash.size() >= call::kStreamBytesMin) {
    pass_stash_whole(call);
  }
}

void Session::pass_stash_whole(Call& call) {
  call.is_passed = true;
  if (call.stash.empty()) {
    return;
  }
  service_.stats_->bytes_sent.add(call.stash.size());
  stream_->output().splice(stream_->blocks(), call.stash);
  stream_->mark_dirty();
}

void Session::pop_front() {
  Call& call = *queue_.pop_front();
  listed_.set_last_active(service_.context_.loop.now());
  --inflight_;
  service_.stats_->inflight.sub(1);
  if (&call == body_.call()) {
    // The call was answered before its whole body arrived, so the rest is discarded.
    drop_rest_of_body();
    unhold(kBody);
  }
  service_.context_.calls.release(call);
}

void Session::pass_stashes() {
  while (Call* call = queue_.front()) {
    if (call->is_done) {
      // Local answers were never added to early_bytes_, hence the minimum.
      early_bytes_ -= std::min(early_bytes_, call->stash.size());
    }
    if (phase_ == Phase::Dead) {
      call->stash.clear();
    } else if (call->has_brief_reply) {
      write(call->brief.text());
    } else {
      pass_stash(*call);
    }
    if (!call->is_done) {
      resume_front();
      return;
    }
    pop_front();
  }
}

/// Resumes the oldest call's paused reply if the output has room for it.
void Session::resume_front() {
  Call* call = queue_.front();
  if (call == nullptr || !call->is_paused) {
    return;
  }
  if (phase_ != Phase::Dead && stream_->output_bytes() > output_window()) {
    // The reply now waits for the client to read, so the stall timeout starts.
    if (stall_timer_ == nullptr) {
      arm_stall_timer();
    }
    return;
  }
  call->is_paused = false;
  call->source->resume(*call);
}

void Session::on_answered() {
  if (stream_ != nullptr) {
    stream_->set_corked(!queue_.empty());
  }
  if ((holds_ & kInflight) != 0 && inflight_ <= service_.options_.inflight_max / 2 &&
      (resp_ == nullptr || !resp_->window().is_full(2 * inflight_))) {
    unhold(kInflight);
  }
  if (!queue_.empty()) {
    return;
  }
  if ((holds_ & kBarrier) != 0) {
    unhold(kBarrier);
    if (watcher_ != nullptr) {
      watcher_->deliver();
    }
  }
  if (service_.options_.max_age.count() != 0 && phase_ == Phase::Open && is_past_max_age())
      [[unlikely]] {
    service_.context_.loop.defer(task_);  // The task ends in end_if_aged().
  }
  release_if_done();
}

void Session::pause(Call& call) {
  mark_paused(call);
  guard_output();
  arm_stall_timer();
  watch_output();
}

void Session::mark_paused(Call& call) {
  call.is_paused = true;
  if (call.is_half_done) {
    hold(kBarrier);
  }
}

void Session::arm_stall_timer() {
  arm<&Session::on_stalled>(stall_timer_, service_.options_.stall_timeout);
}

void Session::on_stalled() {
  service_.stats_->clients_stalled.add(1);
  abort();
}

/// The `owner_index` of a call that only buffers pushed messages behind a partly sent reply.
constexpr std::uint32_t kMessagesIndex = std::numeric_limits<std::uint32_t>::max();

/// Returns the buffer for a pushed message of `bytes`. That is the output, unless a reply has been
/// sent in part and the message must wait behind it.
base::ByteChain& Session::place_of_message(std::size_t bytes) {
  Call* const front = queue_.front();
  if (front == nullptr || !front->is_passed) [[likely]] {
    service_.stats_->bytes_sent.add(bytes);
    stream_->mark_dirty();
    return stream_->output();
  }
  Call* messages = front->next_at_owner;
  if (messages == nullptr || messages->owner_index != kMessagesIndex) {
    messages = &service_.context_.calls.acquire();
    messages->owner_index = kMessagesIndex;
    messages->is_done = true;
    if (front->next_at_owner == nullptr) {
      queue_.push_back(*messages);
    } else {
      messages->next_at_owner = front->next_at_owner;
      front->next_at_owner = messages;
    }
    ++inflight_;
    service_.stats_->inflight.add(1);
  }
  return messages->stash;
}

/// Writes a pushed message, and returns the size of the client's unread output.
std::size_t Session::push(std::string_view bytes) {
  // This is usually the client's only output in this iteration, and append() starts a small block.
  place_of_message(bytes.size()).append(stream_->blocks(), bytes);
  return unread_bytes();
}

std::size_t Session::unread_bytes() const {
  const Call* const front = queue_.front();
  const Call* const messages = front == nullptr ? nullptr : front->next_at_owner;
  const bool has_messages = messages != nullptr && messages->owner_index == kMessagesIndex;
  return stream_->output_bytes() + (has_messages ? messages->stash.size() : 0);
}

/// Applies a Redis client's output limits, once the output has outgrown its window.
void Session::guard_output() {
  if (resp_ != nullptr) {
    resp_->may_get_more(unread_bytes());
  }
}

/// Starts periodic checks of a Redis client that is not reading. It may be unable to read until it
/// has sent its whole pipeline, and then needs a larger window.
void Session::watch_output() {
  if (wire_ != Wire::Resp || (look_timer_ != nullptr && look_timer_->is_armed())) {
    return;
  }
  arm<&Session::on_output_look>(look_timer_, kRoomLookInterval);
}

void Session::on_output_look() {
  const bool is_paused = !queue_.empty() && queue_.front()->is_paused;
  if (phase_ != Phase::Open || ((holds_ & kOutput) == 0 && !is_paused)) {
    return;
  }
  const bool is_sending = !carry_.empty() || stream_->has_waiting_input();
  const std::size_t bytes_max = is_memory_above(kRoomMemoryPercent) ? 0 : output_bytes_max();
  if (room_.look(stream_->output_bytes(), is_sending, bytes_max)) {
    if (stall_timer_ != nullptr) {
      arm_stall_timer();  // The client is still sending, so it gets more time.
    }
    unhold(kOutput);
    resume_front();
  } else if (is_sending && room_.bytes() >= bytes_max && stall_timer_ == nullptr) {
    arm_stall_timer();  // Its window cannot grow any further.
  }
  watch_output();
}

/// One client may hold a quarter of the memory for requests and replies.
std::size_t Session::output_bytes_max() const {
  const std::size_t limit = service_.context_.budget.limit_bytes();
  return limit == 0 ? kOutputRoomBytesMax : std::min(kOutputRoomBytesMax, limit / 4);
}

/// Returns how much output a client may buffer so that it does not block a shared link. Redis
/// clients get more, because their values are large and a Redis server buffers whole replies too.
std::size_t Session::spill_bytes_max() const {
  if (wire_ != Wire::Resp) {
    return call::kSpillBytesMax;
  }
  return is_memory_above(kSpillMemoryPercent) ? kOutputWindowBytes
                                              : std::max(call::kSpillBytesMax, output_bytes_max());
}

bool Session::is_memory_above(std::size_t percent) const {
  constexpr std::size_t kWhole = 100;
  const base::MemoryBudget& budget = service_.context_.budget;
  return budget.limit_bytes() != 0 && budget.used_bytes() > budget.limit_bytes() / kWhole * percent;
}

void Session::on_drained() {
  stall_timer_.reset();
  if (look_timer_ != nullptr) {
    look_timer_->cancel();
  }
  room_.reset();
  is_spilling_ = false;
  unhold(kOutput);
  if (watcher_ != nullptr) {
    watcher_->deliver();
  }
  resume_front();
  release_if_done();  // Restarts the stall timeout of an ending session that still has output.
}

}  // namespace kvferry::front
