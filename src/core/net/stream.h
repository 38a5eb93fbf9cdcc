// Stream is one TCP or Unix connection on a loop. It behaves the same over io_uring and epoll.
//
// write() only queues bytes. The loop flushes each dirty stream once per iteration, with at most
// one send outstanding. Input is valid only during on_data(), so the handler must copy what it
// keeps.
//
// Lifetime: Loop::connect() or a Listener creates it, and a StreamPtr owns it. Resetting that
// pointer closes the connection and drops unsent output. The engine frees the object when the
// kernel has finished with it.
// Threads: that of the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/byte_chain.h"
#include "core/base/intrusive_list.h"

namespace kvferry::net {

class Loop;
class Stream;
class TlsContext;
class TlsFilter;
using TlsContextPtr = std::shared_ptr<const TlsContext>;

/// The most bytes that one receive delivers, unless the handler asks for more.
inline constexpr std::size_t kReceiveBytes = std::size_t{64} * 1024;
/// From this size on, a system call of its own costs less than a copy of the bytes.
inline constexpr std::size_t kDirectBytesMin = std::size_t{15} * 1024;

/// Receives the events of a stream. Any callback may write to the stream, pause it or destroy it.
class StreamHandler {
 public:
  /// Reports that a stream from Loop::connect() is connected.
  virtual void on_connected() {}
  /// `bytes` is not empty, and is valid only during the call. A paused stream does not call this.
  virtual void on_data(std::string_view bytes) = 0;
  /// Returns where the next input should be received: in a part of the loop's `scratch`, or in the
  /// handler's own memory. on_data() follows at once or not at all, and may also come without this.
  virtual std::span<char> input_space(std::span<char> scratch) {
    return scratch.first(kReceiveBytes);
  }
  /// The peer has sent its last byte; writing may still work.
  virtual void on_end() = 0;
  /// Reports the stream's last event, which may be a failed connect. `error` is an errno value. The
  /// handler must reset its StreamPtr, now or later.
  virtual void on_closed(int error) = 0;
  /// Reports that the output, after exceeding the drain notice, has fallen to half of it or less.
  virtual void on_drained() {}

 protected:
  ~StreamHandler() = default;
};

struct StreamDeleter {
  void operator()(Stream* stream) const noexcept;
};
using StreamPtr = std::unique_ptr<Stream, StreamDeleter>;

struct TlsFilterDeleter {
  void operator()(TlsFilter* filter) const noexcept;
};

struct StreamTag;

/// The streams that this iteration must flush.
struct FlushQueue {
  Stream* head = nullptr;
};

class Stream : private base::ListHook<StreamTag> {
 public:
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  /// The stream keeps a pointer to `handler`, which must live until it is replaced or the owner
  /// releases the stream. An accepted stream that is kept needs a handler before on_accepted()
  /// returns.
  void set_handler(StreamHandler& handler) noexcept;
  /// Starts TLS. Call it before any I/O: right after accepting, with a Server context, or right
  /// after Loop::connect(), with a Client context and the server's name or address in `host`.
  /// on_connected() then means that the handshake is complete.
  ///
  /// A failed handshake calls on_closed() with EPROTO, ETIMEDOUT or ECONNRESET, and reports the
  /// reason to the context's monitor. Returns false if there is no name to verify or no memory; the
  /// caller must then drop the stream.
  bool start_tls(TlsContextPtr context, std::string_view host = {});
  bool is_tls() const noexcept { return tls_ != nullptr; }
  /// Returns the common name in the peer's certificate, if any. It is too slow for requests.
  std::string tls_peer_name() const;
  /// Sets the output size above which on_drained() becomes due. The default, 0, turns it off.
  void set_drain_notice(std::size_t bytes) noexcept {
    drain_notice_bytes_ = static_cast<std::uint32_t>(bytes);
  }

  /// Queues a copy of `bytes` for this iteration's flush.
  [[gnu::always_inline]] void write(std::string_view bytes) noexcept {
    output_.append_output(*blocks_, bytes);
    mark_dirty();
  }
  /// Acts like write() for each run, but first offers large output to the kernel, and copies only
  /// what that does not take. It calls no handler.
  void write_through(std::span<const std::string_view> runs) noexcept;
  /// The caller may append to the unsent output and then call mark_dirty(), but must not consume.
  base::ByteChain& output() noexcept { return output_; }
  /// Returns how many written bytes the kernel has not yet accepted.
  std::size_t output_bytes() const noexcept { return output_.size() + sending_.size(); }
  base::BlockPool& blocks() noexcept { return *blocks_; }
  void mark_dirty() noexcept {
    if (!is_dirty_) {
      is_dirty_ = true;
      next_dirty_ = flush_queue_->head;
      flush_queue_->head = this;
    }
  }

  /// Declares that more output will follow soon. Under heavy load, the loop then delays the send
  /// for up to kCorkTurnsMax iterations, because one send costs as much as dozens of requests.
  void set_corked(bool is_corked) noexcept { is_corked_ = is_corked; }

  /// Declares that a large message is arriving. While those continue, io_uring receives as epoll
  /// does, because its own buffers would cut each into pieces that must be copied together.
  void expect_large_input() noexcept {
    if (std::exchange(direct_reads_left_, kDirectReads) == 0) {
      mark_dirty();
    }
  }

  /// Acts like expect_large_input() for the next receive only.
  void suspect_large_input() noexcept { direct_reads_left_ = 1; }

  void pause_reading() noexcept {
    is_paused_ = true;
    mark_dirty();
  }
  void resume_reading() noexcept {
    is_paused_ = false;
    mark_dirty();
  }
  bool is_reading_paused() const noexcept { return is_paused_; }
  /// Appends all bytes sent from now on to `chain`, so that the writer can resend them elsewhere.
  /// `chain` must live until the owner releases the stream.
  void keep_sent(base::ByteChain& chain) noexcept { kept_ = &chain; }
  /// Appends the output that the kernel may have taken to the chain of keep_sent(), and the rest to
  /// `unsent`. Call it only after keep_sent(), on a stream that has failed or is about to be
  /// dropped.
  void take_back(base::ByteChain& unsent) noexcept;
  /// Returns whether a paused stream is known to have undelivered input. It makes a system call.
  bool has_waiting_input() const noexcept;
  /// Returns true if reading is paused, all output is sent, and the kernel does nothing for this
  /// stream, so that another process could continue on its socket.
  bool is_at_rest() const noexcept {
    return phase_ == Phase::Open && is_paused_ && ops_ == 0 && output_bytes() == 0;
  }
  /// Appends the bytes that were received after pause_reading() to `input`, and keeps them.
  void copy_held_input(std::string& input) const;
  /// Sends the queued output, shuts down the sending side and closes, discarding input meanwhile.
  /// on_closed() follows with 0, or with an error if the peer disconnects first. There is no
  /// timeout, so the owner needs its own if the peer may stop reading.
  void close_after_output() noexcept;
  /// Acts like close_after_output(), but takes ownership and reports nothing. Output that the peer
  /// has not accepted after about a second is dropped.
  static void leave(StreamPtr stream) noexcept;

  Loop& loop() noexcept { return *loop_; }
  /// Returns -1 once the stream is closed.
  int fd() const noexcept { return fd_; }

 private:
  friend class Loop;
  friend class NameGate;
  friend class EpollEngine;
  friend class UringEngine;
  friend class TlsFilter;
  friend struct StreamDeleter;
  template <typename T, typename Tag>
  friend class base::List;

  /// README.md has the state diagram.
  enum class Phase : std::uint8_t { Connecting, Open, Draining, Lingering, Closed };
  /// expect_large_input() ends after this many small receives in a row.
  static constexpr std::uint8_t kDirectReads = 8;

  Stream(Loop& loop, base::BlockPool& blocks, FlushQueue& flush_queue, int fd, Phase phase) noexcept
      : loop_(&loop), blocks_(&blocks), flush_queue_(&flush_queue), fd_(fd), phase_(phase) {}
  ~Stream() = default;

  /// Sends the queued output and `runs` without waiting. Returns how many bytes of `runs` have
  /// left.
  std::size_t send_now(std::span<const std::string_view> runs) noexcept;
  /// Returns whether the handler may still be called.
  bool is_live() const noexcept { return phase_ < Phase::Lingering; }
  /// Releases the first `bytes` of `chain`, which have been sent.
  void release_sent(base::ByteChain& chain, std::size_t bytes) noexcept {
    if (kept_ == nullptr) [[likely]] {
      chain.consume(bytes);
    } else {
      kept_->splice(*blocks_, chain, bytes);
    }
  }
  /// Acts like release_sent() for the bytes on the wire, but never keeps encrypted ones.
  void release_wire(base::ByteChain& chain, std::size_t bytes) noexcept {
    if (tls_ == nullptr) [[likely]] {
      release_sent(chain, bytes);
    } else {
      chain.consume(bytes);
    }
  }
  bool wants_input() const noexcept {
    return !is_ended_ && phase_ != Phase::Connecting && phase_ != Phase::Closed &&
           (phase_ != Phase::Open || !is_paused_);
  }

  StreamHandler* handler_ = nullptr;
  Loop* loop_;
  base::BlockPool* blocks_;
  FlushQueue* flush_queue_;
  Stream* next_dirty_ = nullptr;
  std::unique_ptr<TlsFilter, TlsFilterDeleter> tls_;  // If set, it is also the handler.
  base::ByteChain output_;                            // Not yet given to the kernel.
  base::ByteChain sending_;  // io_uring: what the send in flight reads from. With TLS: what is
                             // encrypted and not yet the kernel's.
  base::ByteChain stash_;    // io_uring: input received after the pause.
  base::ByteChain* kept_ = nullptr;  // Where sent bytes go; null: they are dropped.
  std::uint32_t drain_notice_bytes_ = 0;
  int fd_;
  int error_ = 0;              // A connect that failed at once; reported by the flush.
  std::uint32_t watched_ = 0;  // epoll: the events that the kernel was asked for.
  Phase phase_;
  std::uint8_t ops_ = 0;           // io_uring: operations in flight, one bit each.
  std::uint8_t corked_turns_ = 0;  // The iterations for which the output has waited.
  std::uint8_t direct_sends_ = 0;  // Since the last flush.
  std::uint8_t direct_reads_left_ = 0;
  bool is_polling_ = false;  // io_uring: the receive in flight only waits for input.
  bool is_corked_ = false;
  bool has_owner_ = true;
  bool is_dirty_ = false;
  bool closes_after_output_ = false;  // Requested while connecting or in a handshake.
  bool is_paused_ = false;
  bool is_ended_ = false;       // The peer's end was seen.
  bool owes_end_ = false;       // io_uring: on_end() waits for the stash.
  bool owes_drained_ = false;   // Output went beyond the drain notice.
  bool is_full_ = false;        // epoll: the socket is full; waiting for EPOLLOUT.
  bool is_registered_ = false;  // epoll: in the epoll set.
  bool is_quiet_ = false;       // io_uring: the send in flight completes silently.
  bool is_cancelling_ = false;  // io_uring: the receive was asked to stop.
  bool is_abandoned_ = false;   // io_uring: closed, with all operations cancelled.
};

static_assert(sizeof(Stream) <= 192, "10,000 idle clients have to stay small");

}  // namespace kvferry::net
