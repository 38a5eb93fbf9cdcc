// TlsFilter runs TLS between a stream's socket and its handler. OpenSSL reads and writes byte
// chains, and never sees the socket.
//
//   socket --> engine --on_data--> TlsFilter --on_data--> handler      input
//     ^                              |  ^                    |
//     +--- sending_ <--- wire_ <-----+  +---- output_ <------+         output, by the flush
//
//   Waiting --connected--> Handshake --done--> Open --close_notify, end--> Ended
//   (clients)                  |                 |
//                              +---- failure ----+--> Failed
//
// The engine treats the filter as the stream's handler, and the real handler sees a plain stream.
// Input is decrypted and delivered record by record. Output stays unencrypted in the stream until a
// flush has room for it.
//
// On failure, the filter reports the reason to its TlsMonitor, sends an alert if that does not
// block, and closes the stream. Renegotiation, compression and early data are off.
//
// Bounds: it holds at most kTlsFlushBytes of encrypted output besides handshake messages, and one
// receive of input while the handler is paused.
// Lifetime: its stream owns it, and never destroys it during a callback.
// Threads: that of the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/byte_chain.h"
#include "core/base/clock.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "core/net/tls_context.h"

namespace kvferry::net {

/// Limits the client handshake steps per event-loop iteration, so that a connection storm cannot
/// starve other clients. A step can take a millisecond.
inline constexpr unsigned kTlsHandshakesPerTurn = 8;
/// The most input that is buffered for a client whose next handshake step is waiting.
inline constexpr std::size_t kTlsHandshakeBytesMax = std::size_t{128} * 1024;
/// The most output that one flush encrypts.
inline constexpr std::size_t kTlsFlushBytes = std::size_t{128} * 1024;

/// Returns true if a client whose first input is `bytes` begins a TLS handshake.
inline bool begins_tls(std::string_view bytes) noexcept {
  return bytes.starts_with('\x16');
}

class TlsFilter final : public StreamHandler {
 public:
  /// Takes ownership of `session`. A server starts at once, and a client once it is connected.
  TlsFilter(Stream& stream, TlsContextPtr context, ssl_st* session, std::string_view host);
  TlsFilter(const TlsFilter&) = delete;
  TlsFilter& operator=(const TlsFilter&) = delete;
  ~TlsFilter();

  /// Starts TLS on an accepted stream whose client has begun a handshake with `bytes`, the first
  /// input. Only the handler's on_data() may call it, as its last step. Returns false as
  /// Stream::start_tls() does.
  static bool take_over(Stream& stream, TlsContextPtr context, std::string_view bytes);

  /// Sets the handler that receives the decrypted input. The filter keeps a pointer to it.
  void set_inner(StreamHandler& inner) noexcept { inner_ = &inner; }

  // StreamHandler; called by the engine.
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  /// Delivers the input that arrived while the handler was paused. Each flush calls it.
  void deliver_held();
  /// Encrypts the stream's output into its send buffer, during a flush. It may fail the stream.
  void encrypt();
  /// Returns whether there are bytes to send that Stream::output() does not show.
  bool has_wire() const noexcept { return !wire_.empty(); }
  bool has_held_input() const noexcept { return !held_.empty(); }
  /// Returns true until the handshake is complete. Output cannot be sent before then.
  bool is_shaking() const noexcept { return phase_ < Phase::Open; }
  /// Sends close_notify, if that does not block, when the owner drops the stream.
  void say_goodbye() noexcept;
  /// Returns the common name in the peer's certificate, if any.
  std::string peer_name() const;
  /// Returns true if the handshake of `stream` has failed because its peer does not speak TLS.
  static bool has_plain_peer(const Stream& stream) noexcept {
    return stream.tls_ != nullptr && stream.tls_->has_plain_peer_;
  }

  // For OpenSSL's input and output.
  // Moves up to `size_max` encrypted input bytes to `to`, and returns their number.
  std::size_t take_received(char* to, std::size_t size_max) noexcept;
  /// Queues a copy of encrypted `bytes` for the next flush.
  void put_wire(std::string_view bytes) noexcept;

 private:
  enum class Phase : std::uint8_t { Waiting, Handshake, Open, Ended, Failed };

  void advance();
  bool shake();
  void on_shaken();
  void read_records();
  void end_input();
  void on_timeout();
  void on_turn();
  bool is_open() const noexcept;
  TlsFailure classify_failure() const;
  void fail(TlsFailure failure, int error);
  void report(TlsFailure failure);
  void note_peer();
  void forget_peer() noexcept;
  /// Makes one non-blocking attempt to send the remaining encrypted bytes.
  void send_last_words() noexcept;
  bool has_sent_all() const noexcept;

  Stream& stream_;
  StreamHandler* inner_ = nullptr;
  TlsContextPtr context_;
  ssl_st* session_;
  std::string host_;           // The server's name, for reports.
  std::string_view incoming_;  // Input that OpenSSL has not yet read.
  base::ByteChain held_;       // Such input, kept after on_data() has returned.
  base::ByteChain wire_;       // Encrypted; moved to the stream by the next flush.
  Timer timer_;
  Task turn_task_;  // Runs the next handshake step in a later iteration.
  Phase phase_;
  bool owes_end_ = false;  // The end of input waits for held_.
  bool is_shut_ = false;   // close_notify was sent.
  bool has_input_ = false;
  bool has_plain_peer_ = false;
  int named_fd_ = -1;  // The key of the client's name in the loop, or -1.
};

}  // namespace kvferry::net
