#include "proxy/front/reply_queue.h"

#include <limits>
#include <utility>

#include "core/net/socket.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using call::ReplyPart;

namespace {

/// This is a little more than a quarter of the limit for the output, and one for early replies.
constexpr std::size_t kHoardPercent = 55;
constexpr int kChecksPerStallTimeout = 8;

}  // namespace

void ReplyQueue::add_answer(std::string_view bytes) {
  if (queue_.empty()) {
    write(bytes);
    return;
  }
  Call& call = host_.context().calls.acquire();
  keep(call, bytes);
  call.is_done = true;
  add(call);
}

void ReplyQueue::pop_front() {
  Call& call = *queue_.pop_front();
  --size_;
  host_.stats().inflight.sub(1);
  owner_.on_call_ended(call);
  host_.context().calls.release(call);
}

void ReplyQueue::close() {
  is_closed_ = true;
  stall_timer_.reset();
  look_timer_.reset();
}

void ReplyQueue::on_drained() {
  stall_timer_.reset();
  if (look_timer_ != nullptr) {
    look_timer_->cancel();
  }
  room_.reset();
  is_spilling_ = false;
}

/// Returns true if the client's unread replies exceed both of its shares. Pausing cannot
/// prevent that for replies that arrive in one part, such as those of routes and other nodes.
[[gnu::always_inline]] inline bool ReplyQueue::hoards_memory() const {
  const std::size_t unread = stream_->output_bytes() + early_bytes_;
  if (unread <= kOutputWindowBytes) [[likely]] {
    return false;
  }
  host_.on_replies_unread();
  const std::size_t limit = host_.context().budget.limit_bytes();
  return limit != 0 && unread > 2 * call::kSpillBytesMax &&
         unread > limit / kWholePercent * kHoardPercent;
}

/// Returns true if the replies that wait behind an earlier one use too much memory. Each has its
/// own limit, but there may be a thousand. Together they may use one client's share of the memory,
/// or only the limit of one reply while memory is short.
bool ReplyQueue::hoards_early_replies() const {
  if (early_bytes_ == 0) [[likely]] {
    return false;
  }
  return early_bytes_ > host_.options().reply_buffer_bytes &&
         !is_within_share(early_bytes_, kSpillMemoryPercent);
}

/// Decides for the oldest call's reply.
bool ReplyQueue::must_pause(bool is_in_memory) const {
  if (is_closed_ || !is_out_of_room()) {
    return false;
  }
  return (is_in_memory && !is_spilling_) ||
         !is_within_share(stream_->output_bytes(),
                          is_spilling_ ? kSpillMemoryPercent : kRoomMemoryPercent);
}

bool ReplyQueue::take_runs(Call& call, std::span<const std::string_view> runs) {
  if (is_closed_ || &call != queue_.front() || call.quiet != call::Quiet::No || is_out_of_room()) {
    return false;
  }
  pass_stash_whole(call);
  for (const std::string_view run : runs) {
    host_.stats().bytes_sent.add(run.size());
  }
  stream_->write_through(runs);
  return true;
}

Flow ReplyQueue::on_out_of_room(Call& call, bool is_in_memory) {
  if (stall_timer_ == nullptr) {
    arm_stall_timer();
  }
  const bool pauses = must_pause(is_in_memory);
  if (pauses) {
    call.is_paused = true;
    owner_.on_reply_paused(call);
    watch_output();
  }
  owner_.on_output_grown();
  return pauses ? Flow::Pause : Flow::Continue;
}

Flow ReplyQueue::on_front_reply(Call& call, const ReplyPart& part) {
  const bool is_shown = !is_closed_ && !call.is_hidden;
  if (!part.is_last) {
    if (is_shown && !call.is_passed && !part.is_sure &&
        call.stash.size() + part.bytes.size() < call::kStreamBytesMin) {
      keep(call, part.bytes);
    } else if (is_shown) {
      pass_stash_whole(call);
      write(part.bytes);
    }
    return is_closed_ || !is_out_of_room() ? Flow::Continue : on_out_of_room(call, part.is_sure);
  }
  if (part.is_broken && is_shown &&
      (call.is_passed || (part.bytes.starts_with("-UNBLOCKED") && owner_.input().is_draining))) {
    pop_front();
    // Close after the earlier replies, because a part of this one has already been sent, or because
    // the client was blocked on a target that is stopping or has changed its role.
    owner_.on_reply_broken();
    return Flow::Continue;
  }
  if (is_shown && hoards_memory()) [[unlikely]] {
    pop_front();
    owner_.on_stalled();
    return Flow::Continue;
  }
  if (is_shown) {
    if (part.is_broken) {
      call.stash.clear();
    } else if (!call.stash.empty()) {
      pass_stash_whole(call);
    }
    write(part.is_broken && part.bytes.empty() ? owner_.cut_line() : part.bytes);
  }
  pop_front();
  pass_stashes();
  owner_.on_answered();
  return Flow::Continue;
}

Flow ReplyQueue::on_early_reply(Call& call, const ReplyPart& part) {
  const bool is_shown = !is_closed_ && !call.is_hidden;
  if (part.is_broken) {
    call.stash.clear();
  }
  const std::string_view bytes =
      part.is_broken && part.bytes.empty() ? owner_.cut_line() : part.bytes;
  if (is_shown && part.is_last && call.stash.empty() &&
      bytes.size() - 1 < call::MessagePrefix::kBytesMax) {
    call.message_prefix.keep(bytes);
    call.has_brief_reply = true;
  } else if (is_shown) {
    keep(call, bytes);
  }
  if (part.is_last) {
    call.is_done = true;
    call.is_paused = false;  // Its source no longer refers to the call.
    early_bytes_ += call.stash.size();
    if (early_bytes_ > kOutputWindowBytes && is_shown && hoards_memory()) [[unlikely]] {
      owner_.on_stalled();
    }
  } else if (hoards_early_replies() ||
             (call.stash.size() > host_.options().reply_buffer_bytes &&
              !(is_spilling_ && is_within_share(call.stash.size(), kSpillMemoryPercent)))) {
    call.is_paused = true;
    owner_.on_reply_paused(call);
    return Flow::Pause;
  }
  return Flow::Continue;
}

void ReplyQueue::on_blocked(Call& call) {
  if (is_closed_ || !call.is_paused) {
    return;
  }
  if (&call != queue_.front()) {
    if (hoards_early_replies()) {
      owner_.on_stalled();  // It has used its buffer share, and the wait for earlier replies is
                            // unbounded.
      return;
    }
    // The reply waits for earlier ones and not for the client, so buffer more of it, up to a limit.
    if (!is_within_share(call.stash.size(), kSpillMemoryPercent)) {
      return;
    }
  } else if (!is_within_share(stream_->output_bytes(), kSpillMemoryPercent)) {
    owner_.on_stalled();
    return;
  }
  is_spilling_ = true;
  call.is_paused = false;
  call.source->resume(call);
}

void ReplyQueue::keep(Call& call, std::string_view bytes) {
  call.stash.append(host_.loop().blocks(), bytes);
}

void ReplyQueue::pass_stash_whole(Call& call) {
  call.is_passed = true;
  if (call.stash.empty()) {
    return;
  }
  host_.stats().bytes_sent.add(call.stash.size());
  stream_->output().splice(stream_->blocks(), call.stash);
  stream_->mark_dirty();
}

void ReplyQueue::pass_stashes() {
  while (Call* call = queue_.front()) {
    if (call->is_done) {
      // Local answers were never added to early_bytes_, hence the minimum.
      early_bytes_ -= std::min(early_bytes_, call->stash.size());
    }
    if (is_closed_) {
      call->stash.clear();
    } else if (call->has_brief_reply) {
      write(call->message_prefix.text());
    } else if (call->is_done || call->stash.size() >= call::kStreamBytesMin) {
      // Until a reply is complete or large, an error line can still replace it if it breaks off.
      pass_stash_whole(*call);
    }
    if (!call->is_done) {
      resume_front();
      return;
    }
    pop_front();
  }
}

void ReplyQueue::resume_front() {
  Call* call = queue_.front();
  if (call == nullptr || !call->is_paused) {
    return;
  }
  if (must_pause(false)) {
    // The reply now waits for the client to read, so the stall timeout starts.
    if (stall_timer_ == nullptr) {
      arm_stall_timer();
    }
    return;
  }
  call->is_paused = false;
  call->source->resume(*call);
}

void ReplyQueue::arm_stall_timer() {
  stalled_checks_ = 0;
  schedule_stall_check();
}

void ReplyQueue::schedule_stall_check() {
  const base::Millis timeout = host_.options().stall_timeout;
  host_.arm<&ReplyQueue::on_stall_check>(
      stall_timer_, this,
      (timeout + base::Millis(kChecksPerStallTimeout - 1)) / kChecksPerStallTimeout);
}

/// The kernel's queue counts too, because a slow client may need longer than the timeout to make
/// room for the next send.
void ReplyQueue::on_stall_check() {
  const auto unread =
      static_cast<std::uint32_t>(stream_->output_bytes() + net::unsent_bytes(stream_->fd()));
  if (std::exchange(unread_at_check_, unread) != unread) {
    arm_stall_timer();
  } else if (++stalled_checks_ < kChecksPerStallTimeout) {
    schedule_stall_check();
  } else {
    owner_.on_stalled();
  }
}

/// The `owner_index` of a call that only buffers pushed messages behind a partly sent reply.
constexpr std::uint32_t kMessagesIndex = std::numeric_limits<std::uint32_t>::max();

/// Returns the buffer for a pushed message of `bytes`. That is the output, unless a reply has been
/// sent in part and the message must wait behind it.
base::ByteChain& ReplyQueue::place_of_message(std::size_t bytes) {
  Call* const front = queue_.front();
  if (front == nullptr || !front->is_passed) [[likely]] {
    host_.stats().bytes_sent.add(bytes);
    stream_->mark_dirty();
    return stream_->output();
  }
  Call* messages = front->next_at_owner;
  if (messages == nullptr || messages->owner_index != kMessagesIndex) {
    messages = &host_.context().calls.acquire();
    messages->owner_index = kMessagesIndex;
    messages->is_done = true;
    if (front->next_at_owner == nullptr) {
      queue_.push_back(*messages);
    } else {
      messages->next_at_owner = front->next_at_owner;
      front->next_at_owner = messages;
    }
    ++size_;
    host_.stats().inflight.add(1);
  }
  return messages->stash;
}

std::size_t ReplyQueue::push(std::string_view bytes) {
  base::ByteChain& place = place_of_message(bytes.size());
  if (bytes.size() >= net::kDirectBytesMin && &place == &stream_->output()) {
    write_large(bytes);
  } else {
    // This is usually the client's only output in this iteration. append() starts a small block.
    place.append(stream_->blocks(), bytes);
  }
  return unread_bytes();
}

std::size_t ReplyQueue::unread_bytes() const {
  const Call* const front = queue_.front();
  const Call* const messages = front == nullptr ? nullptr : front->next_at_owner;
  const bool has_messages = messages != nullptr && messages->owner_index == kMessagesIndex;
  return stream_->output_bytes() + (has_messages ? messages->stash.size() : 0);
}

void ReplyQueue::watch_output() {
  if (!may_grow_ || (look_timer_ != nullptr && look_timer_->is_armed())) {
    return;
  }
  host_.arm<&ReplyQueue::on_output_look>(look_timer_, this, kRoomLookInterval);
}

void ReplyQueue::on_output_look() {
  const bool is_paused = !queue_.empty() && queue_.front()->is_paused;
  const ReplyOwner::Input input = owner_.input();
  if (!input.is_open || (!input.waits_for_room && !is_paused)) {
    return;
  }
  const bool is_sending = input.has_unparsed_bytes || stream_->has_waiting_input();
  const std::size_t bytes_max =
      is_memory_above(host_.context().budget, kRoomMemoryPercent) ? 0 : output_bytes_max();
  if (room_.look(stream_->output_bytes(), is_sending, bytes_max)) {
    if (stall_timer_ != nullptr) {
      arm_stall_timer();  // The client is still sending, so it gets more time.
    }
    owner_.on_room_grown();
    resume_front();
  } else if (is_sending && room_.bytes() >= bytes_max && stall_timer_ == nullptr) {
    arm_stall_timer();  // Its window cannot grow any further.
  }
  watch_output();
}

/// One client may hold a quarter of the memory for requests and replies.
std::size_t ReplyQueue::output_bytes_max() const {
  const std::size_t limit = host_.context().budget.limit_bytes();
  return limit == 0 ? kOutputRoomBytesMax : std::min(kOutputRoomBytesMax, limit / 4);
}

void ReplyQueue::discard_all() {
  // A source may answer at once and so change the queue, so the scan restarts after each.
  for (Call* call = queue_.front(); call != nullptr;) {
    if (std::exchange(call->is_paused, false)) {
      call->source->discard(*call);
      call = queue_.front();
    } else {
      call = call->next_at_owner;
    }
  }
  pass_stashes();
}

}  // namespace kvferry::front
