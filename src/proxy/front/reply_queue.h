// ReplyQueue: the outstanding calls of one session. It writes their replies in request order.
//
// A reply from a server is buffered within the client's share of the memory, because a pause would
// delay the other clients of that connection. A reply that is already in memory is paused instead.
//
// Lifetime: The arguments of the constructor must outlive it. A call into its ReplyOwner may
//           destroy it.
// Threads:  It is used on one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "proxy/front/output_room.h"
#include "proxy/front/session_host.h"

namespace kvferry::front {

/// With this much unsent output, a client's requests wait and a reply from memory is paused.
inline constexpr std::size_t kOutputWindowBytes = std::size_t{256} * 1024;

/// All that a ReplyQueue knows of its session.
class ReplyOwner {
 public:
  struct Input {
    bool is_open = false;  // The session may start further requests.
    bool has_unparsed_bytes = false;
    bool waits_for_room = false;  // It parses nothing, because the client does not read.
    bool is_draining = false;
  };

  virtual Input input() const = 0;
  /// Returns the error that replaces a reply which broke off before any of it was sent.
  virtual std::string_view cut_line() const = 0;
  /// The call has left the queue, and is released next.
  virtual void on_call_ended(call::Call& call) = 0;
  /// The oldest call has been answered, and so have the complete ones behind it.
  virtual void on_answered() = 0;
  virtual void on_reply_paused(call::Call& call) = 0;
  /// The output is beyond its window.
  virtual void on_output_grown() = 0;
  virtual void on_room_grown() = 0;
  /// The connection must close: after its output in the first case, and at once in the second.
  virtual void on_reply_broken() = 0;
  virtual void on_stalled() = 0;

 protected:
  ~ReplyOwner() = default;
};

class ReplyQueue {
 public:
  ReplyQueue(ReplyOwner& owner, SessionHost& host, const net::StreamPtr& stream) noexcept
      : owner_(owner), host_(host), stream_(stream) {}

  /// Lets the client gain room for a long pipeline; see OutputRoom.
  void allow_growth() noexcept { may_grow_ = true; }
  bool empty() const noexcept { return queue_.empty(); }
  std::uint32_t size() const noexcept { return size_; }
  /// Returns null if it is empty.
  const call::Call* oldest() const noexcept { return queue_.front(); }

  void add(call::Call& call) {
    queue_.push_back(call);
    ++size_;
    host_.stats().inflight.add(1);
  }
  /// Writes the session's own answer behind the outstanding replies.
  void add_answer(std::string_view bytes);
  /// Writes a part of the oldest call's reply, and buffers a part of any later one.
  call::Flow take(call::Call& call, const call::ReplyPart& part) {
    return &call == queue_.front() ? on_front_reply(call, part) : on_early_reply(call, part);
  }
  /// Writes at once, whatever is outstanding.
  [[gnu::always_inline]] void write(std::string_view bytes) {
    host_.stats().bytes_sent.add(bytes.size());
    // An empty part takes the second way too, which spares it a block.
    if (bytes.size() - 1 < net::kDirectBytesMin) [[likely]] {
      stream_->write(bytes);
    } else {
      write_large(bytes);
    }
  }
  /// See call::ReplySink.
  bool take_runs(call::Call& call, std::span<const std::string_view> runs);
  /// Writes a pushed message, and returns unread_bytes().
  std::size_t push(std::string_view bytes);
  std::size_t unread_bytes() const;
  /// Returns the size of the output, and of the complete replies that wait for an earlier one.
  std::size_t held_bytes() const { return is_closed_ ? 0 : stream_->output_bytes() + early_bytes_; }

  /// Whether the client has so much unread output that its requests must wait.
  bool is_out_of_room() const { return stream_->output_bytes() > room_.bytes(); }
  /// Takes back the room that a client has gained, if memory has become short.
  void review_room() {
    if (room_.bytes() > kOutputWindowBytes &&
        is_memory_above(host_.context().budget, kRoomMemoryPercent)) [[unlikely]] {
      room_.reset();
    }
  }
  /// Starts periodic checks of a Redis client that is not reading. It may be unable to read until
  /// it has sent its whole pipeline, and then needs a larger window.
  void watch_output();
  /// Closes the client once it has read nothing for the stall timeout, unless its output drains.
  void arm_stall_timer();
  /// The paused reply of `call` holds up the other clients of its source.
  void on_blocked(call::Call& call);
  /// The client has read its output. resume_front() must follow.
  void on_drained();
  /// Resumes the oldest call's paused reply if the output has room for it.
  void resume_front();

  /// From here on, replies are discarded and the stream may be null.
  void close();
  /// Discards the rest of each paused reply, and releases the calls that are answered.
  void discard_all();

 private:
  call::Flow on_front_reply(call::Call& call, const call::ReplyPart& part);
  call::Flow on_out_of_room(call::Call& call, bool is_in_memory);
  call::Flow on_early_reply(call::Call& call, const call::ReplyPart& part);
  [[gnu::noinline]] void write_large(std::string_view bytes) {
    stream_->write_through({&bytes, 1});
  }
  void keep(call::Call& call, std::string_view bytes);
  void pass_stash_whole(call::Call& call);
  void pass_stashes();
  void pop_front();
  base::ByteChain& place_of_message(std::size_t bytes);

  bool must_pause(bool is_in_memory) const;
  /// Whether the client may buffer `bytes`, if at most `memory_percent` of the limit may be in use.
  bool is_within_share(std::size_t bytes, std::size_t memory_percent) const {
    return bytes <= output_bytes_max() && !is_memory_above(host_.context().budget, memory_percent);
  }
  std::size_t output_bytes_max() const;
  bool hoards_memory() const;
  bool hoards_early_replies() const;

  void on_output_look();
  void on_stall_check();
  void schedule_stall_check();

  ReplyOwner& owner_;
  SessionHost& host_;
  const net::StreamPtr& stream_;
  base::Fifo<call::Call, &call::Call::next_at_owner> queue_;
  std::size_t early_bytes_ = 0;  // Bytes of complete replies behind earlier ones.
  OutputRoom room_{kOutputWindowBytes};
  std::unique_ptr<net::Timer> stall_timer_;  // Only while the output exceeds its window.
  std::unique_ptr<net::Timer> look_timer_;   // Checks a Redis client that is not reading.
  std::uint32_t size_ = 0;
  std::uint32_t unread_at_check_ = 0;  // The low bits suffice, because it is only compared.
  std::uint8_t stalled_checks_ = 0;
  bool may_grow_ = false;
  bool is_spilling_ = false;  // The client blocks others, so it may buffer beyond its windows.
  bool is_closed_ = false;
};

}  // namespace kvferry::front
