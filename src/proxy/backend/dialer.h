// Dialer makes the outgoing connections to one server or peer, one at a time. It connects, starts
// TLS, limits the time of an attempt, backs off, and keeps the input that is not consumed yet.
//
//   Down --prepare()--> Preparing
//     \                    |
//      +------dial()-------+--> Connecting --set_up()--> Up --set_idle()--> Idle
//                                   |                   |  ^                  |
//                                check()          check()  set_up()        check()
//                                   |                   v  |                  |
//                                   +---------------> Checking <--------------+
//
// close() leads from every stage to Down. The loop checks a host name before any byte is sent; see
// net::NameGate. The owner receives the stream's events, and has its own rules for requests.
//
// Lifetime: The loop and the owner must outlive it. The owner may not destroy it within feed().
// Threads:  It is used on the loop's thread.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string_view>
#include <utility>

#include "core/base/carry_buffer.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "proxy/backend/backoff.h"

namespace kvferry::backend {

/// A Dialer has one timer, whose meaning depends on the stage.
class DialerOwner : public net::StreamHandler {
 public:
  /// The timer has fired in the stage Down or Preparing.
  virtual void on_wait_over() = 0;
  /// The timer has fired in the stage Connecting or Checking.
  virtual void on_too_slow() = 0;
  /// The timer has fired in the stage Idle or Up.
  virtual void on_wake() = 0;
  void on_end() override { on_closed(ECONNRESET); }

 protected:
  ~DialerOwner() = default;
};

class Dialer {
 public:
  enum class Stage : std::uint8_t {
    Down,
    Preparing,   // The owner waits for something that it needs first, such as an address.
    Connecting,  // This includes the TLS handshake, and the owner's greeting.
    Checking,    // The socket is open, but the owner waits for the reply to a check.
    Idle,        // The connection has been unused for so long that it needs a check.
    Up,
  };
  struct Destination {
    const net::Address& address;    // It is unset while the host name has no address.
    const net::TlsContextPtr& tls;  // It is null for plain text.
    std::string_view host;          // The name that TLS verifies.
  };

  Dialer(net::Loop& loop, DialerOwner& owner, Backoff backoff = {{}, {}})
      : loop_(loop),
        owner_(owner),
        timer_(net::Timer::Callback::to<&Dialer::on_timer>(this)),
        backoff_(backoff) {}

  Stage stage() const noexcept { return stage_; }
  bool is_up() const noexcept { return stage_ == Stage::Up; }
  /// Whether requests may have been sent, which is so in the stages Idle and Up.
  bool is_connected() const noexcept { return stage_ >= Stage::Idle; }
  bool has_socket() const noexcept { return stage_ >= Stage::Connecting; }
  /// Requires has_socket().
  net::Stream& stream() const noexcept { return *stream_; }
  /// Returns when the connection first reached the stage Up.
  base::SteadyTime connected_at() const noexcept { return connected_at_; }
  /// Whether set_proven() was called on this connection.
  bool is_proven() const noexcept { return is_proven_; }

  void prepare() noexcept;
  /// Starts an attempt, which may take `timeout`, or any time if that is 0. A failure leaves the
  /// stage and the timer as they were.
  base::Result<void> dial(const Destination& destination, const net::ConnectOptions& options,
                          base::Nanos timeout);
  void check(base::Nanos timeout) noexcept;
  /// Also cancels the timer.
  void set_up() noexcept;
  void set_idle() noexcept { stage_ = Stage::Idle; }
  /// The connection has worked, so the next failure starts a new back-off.
  void set_proven() noexcept;
  /// Also cancels the timer, and drops the input.
  void close() noexcept;

  void wake_at(base::SteadyTime time) noexcept;
  void wake_after(base::Nanos delay) noexcept { wake_at(loop_.now() + delay); }
  void cancel_wake() noexcept { timer_.cancel(); }
  bool will_wake() const noexcept { return timer_.is_armed(); }
  /// Returns the time for which the timer was last armed.
  base::SteadyTime wakes_at() const noexcept { return wakes_at_; }
  /// Arms the timer for the next step of the back-off, limited to the range from `min` to `max`.
  void back_off(std::uint64_t random, base::Millis min = {},
                base::Millis max = base::Millis::max());
  Backoff& backoff() noexcept { return backoff_; }
  const Backoff& backoff() const noexcept { return backoff_; }

  /// Acts like CarryBuffer::feed(). `consume` may close the connection, and even start the next.
  /// It must then take all of its bytes. Returns false if that has happened.
  template <typename Consume>
  bool feed(std::string_view bytes, Consume consume) {
    delivery_ = Delivery::Running;
    carry_.feed(loop_.blocks(), bytes, consume);
    const bool is_cut = std::exchange(delivery_, Delivery::None) == Delivery::Cut;
    if (is_cut) [[unlikely]] {
      carry_.clear();
    }
    return !is_cut;
  }
  /// Whether the connection whose input feed() is delivering has been closed.
  bool is_cut() const noexcept { return delivery_ == Delivery::Cut; }
  base::CarryBuffer& unconsumed() noexcept { return carry_; }

 private:
  enum class Delivery : std::uint8_t { None, Running, Cut };

  void on_timer();

  net::Loop& loop_;
  DialerOwner& owner_;
  net::StreamPtr stream_;
  Stage stage_ = Stage::Down;
  Delivery delivery_ = Delivery::None;
  bool is_proven_ = false;
  base::CarryBuffer carry_;
  net::Timer timer_;
  base::SteadyTime wakes_at_{};
  base::SteadyTime connected_at_{};
  Backoff backoff_;
};

}  // namespace kvferry::backend
