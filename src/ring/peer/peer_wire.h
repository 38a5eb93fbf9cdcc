// PeerWire frames and parses the messages of one peer connection, without doing I/O. It encrypts
// them if the connecting side started to encrypt.
//
// Lifetime: Each connection needs its own object. `ring_key` and `meter` must outlive the object.
// Errors: After an error, problem() gives a text for the log. The frame boundaries are then lost,
// so the caller must close the connection.
// Threads: Only one thread at a time may use an object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/byte_chain.h"
#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/protocol/dnode/frame_parser.h"
#include "core/protocol/dnode/payload_cipher.h"
#include "ring/peer/message_meter.h"

namespace kvferry::ring {

/// A port that requires TLS answers a connection without it with this record, TLS's fatal alert
/// `unexpected_message`. No frame begins with its first byte.
inline constexpr std::string_view kTlsRequiredAlert{"\x15\x03\x03\x00\x02\x02\x0a", 7};

/// The size limit on one request or reply between nodes. It equals the limit on one argument of a
/// client's request.
inline constexpr std::uint64_t kPeerMessageBytesMax = std::uint64_t{512} << 20;
/// The size limit on one replication message (`convergence: on`). It is above kPeerMessageBytesMax,
/// because a message may carry other requests beside a value of the largest size.
inline constexpr std::uint64_t kConvergenceMessageBytesMax = std::uint64_t{528} << 20;

/// How often a peer may send a new encryption key on one connection. A peer normally sends one, and
/// decrypting a key is expensive.
inline constexpr std::uint32_t kPeerKeysMax = 16;

class PeerWire {
 public:
  /// This side's role in the connection, which decides the frame types that it accepts. Frames of
  /// other types are skipped.
  enum class Role : std::uint8_t {
    Dials,    // The connecting side, which sends requests and receives replies.
    Accepts,  // The listening side, which receives requests and gossip, and sends replies.
  };
  struct Options {
    Role role = Role::Dials;
    /// The key for Dynomite's own encryption. If it is null, an encrypted frame is an error.
    const dnode::RingKey* ring_key = nullptr;
    /// The `mbuf_size` setting, which is the chunk size of encryption and must be equal on all
    /// nodes.
    std::size_t buffer_bytes = dnode::kBufferBytesDefault;
    bool refuses_plain_frames = false;  // If set, an unencrypted frame is an error.
    /// If set, frames with kvferry's own replication messages are accepted instead of skipped.
    bool has_messages = false;
  };

  PeerWire(const Options& options, MessageMeter& meter) : options_(options), meter_(&meter) {}

  /// Makes all later frames encrypted. It requires Role::Dials and Options::ring_key.
  base::Result<void> start_encrypting();

  enum class Found : std::uint8_t {
    More,     // The message is incomplete. Pass the unconsumed bytes again when more have arrived.
    Message,  // `message` is complete, and header() describes its frame.
    Bad,      // The input is invalid, and problem() gives the reason.
  };
  struct Step {
    Found found = Found::More;
    std::size_t taken_bytes = 0;
    /// The complete message. It may point into the input, and is valid until the next call.
    std::string_view message{};
  };
  /// Parses `bytes`, which must start at the first byte that was not consumed.
  Step next(std::string_view bytes);
  /// Call this function once next() has parsed all input that has arrived so far. It frees the last
  /// complete message, and returns whether an incomplete message has been arriving for 20 ms or
  /// more. It passes the size of an incomplete message to base::note_arrival() if the message is
  /// large, or if it is that slow and `reports` is set.
  bool end_input(base::SteadyTime now, bool reports);
  const dnode::FrameHeader& header() const noexcept { return frames_.header(); }
  std::string_view problem() const noexcept { return problem_; }
  /// After Found::Bad, whether the frame was valid and only the request in it was malformed. The
  /// session can then reply with an error.
  bool is_bad_message() const noexcept { return is_bad_message_; }
  /// Returns how many frames were found only after skipping unexpected bytes.
  std::uint64_t resync_count() const noexcept { return frames_.resync_count(); }

  /// Appends a frame with `message` to `output`. `header` needs only id, type and is_same_dc. Its
  /// `data` may be set only on an unencrypted connection.
  void write(const dnode::FrameHeader& header, std::string_view message, base::BlockPool& blocks,
             base::ByteChain& output);
  /// Appends a frame to `output`, and moves the bytes of `message` into it, which leaves `message`
  /// empty. `header` needs only id, type and is_same_dc.
  void write(const dnode::FrameHeader& header, base::ByteChain& message, base::BlockPool& blocks,
             base::ByteChain& output);

 private:
  /// Where the payload of the current frame goes.
  enum class Payload : std::uint8_t {
    None,      // The parser is between two frames.
    Skipped,   // The payload is discarded.
    Gathered,  // The payload is collected in gathered_, up to the length in the frame's header.
    Measured,  // The payload stays in the caller's buffer until the MessageMeter finds its end.
  };

  bool is_wanted(dnode::FrameType type) const noexcept;
  bool on_header();
  bool take_key();
  bool gather(const dnode::FrameParser::Step& step);
  Step measure(std::string_view bytes, std::size_t taken_bytes);
  Step fail(std::string_view problem) noexcept;
  void write_header(dnode::FrameHeader header, std::uint64_t message_bytes, base::BlockPool& blocks,
                    base::ByteChain& output);

  Options options_;
  MessageMeter* meter_;
  dnode::FrameParser frames_;
  std::optional<dnode::PayloadCipher> cipher_;  // If set, the output is encrypted.
  /// The encrypted session key, which the first outgoing frame carries. It is empty afterwards.
  std::string own_key_;
  std::string gathered_;
  std::optional<base::SteadyTime> gathering_since_;
  std::string encrypted_;  // Scratch space for the frame being written.
  std::string_view problem_;
  std::uint32_t key_count_ = 0;
  Payload payload_ = Payload::None;
  bool is_bad_message_ = false;
};

}  // namespace kvferry::ring
