// PeerWire: one connection between two nodes as bytes: what is said there in frames, and encrypted
// where whoever dialled has begun so.
//
// Lifetime:  `ring_key` and `meter` outlive it. One for each connection.
// Errors:    a text for the log. The connection is out of step then: close it.
// Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/byte_chain.h"
#include "base/result.h"
#include "protocol/dnode/frame_parser.h"
#include "protocol/dnode/payload_cipher.h"
#include "ring/peer/message_meter.h"

namespace kvferry::ring {

/// Of one message. Clients may send no more in one argument.
inline constexpr std::uint64_t kPeerMessageBytesMax = std::uint64_t{512} << 20;

/// Session keys of one connection. One is usual, and each costs as much as many requests.
inline constexpr std::uint32_t kPeerKeysMax = 16;

class PeerWire {
 public:
  /// Which frames are for it; others are skipped.
  enum class Role : std::uint8_t {
    Dials,    // Sends requests, and gets replies.
    Accepts,  // Gets requests and gossip, and sends replies.
  };
  struct Terms {
    Role role = Role::Dials;
    const dnode::RingKey* ring_key = nullptr;  // Null: encrypted frames are not understood.
    std::size_t buffer_bytes = dnode::kBufferBytesDefault;  // mbuf_size of all nodes.
    bool refuses_plain_frames = false;                      // They end the connection.
    bool has_messages = false;  // Frames of the convergence protocol are taken, not skipped.
  };

  PeerWire(const Terms& terms, MessageMeter& meter) : terms_(terms), meter_(&meter) {}

  /// From the next frame on all that is sent is encrypted. For who dials, and has a ring key.
  base::Result<void> start_encrypting();

  enum class Found : std::uint8_t {
    More,     // What was not taken has to be given again, with more behind.
    Message,  // `message` came in the frame that header() tells of.
    Bad,      // problem() says why.
  };
  struct Step {
    Found found = Found::More;
    std::size_t taken_bytes = 0;
    std::string_view message{};  // Valid until the next call, and as long as the bytes.
  };
  /// Goes on with `bytes`, which begin where it has stopped taking.
  Step next(std::string_view bytes);
  const dnode::FrameHeader& header() const noexcept { return frames_.header(); }
  std::string_view problem() const noexcept { return problem_; }
  /// The request that was Bad came in a frame that was well: it may be told so.
  bool is_bad_message() const noexcept { return is_bad_message_; }
  /// See dnode::FrameParser::resync_count().
  std::uint64_t resync_count() const noexcept { return frames_.resync_count(); }

  /// Appends a frame that says `message`; `header` needs no more than id, type and is_same_dc.
  /// Only an unencrypted connection may be given other `data`.
  void write(const dnode::FrameHeader& header, std::string_view message, base::BlockPool& blocks,
             base::ByteChain& output);
  /// The same, and leaves `message` empty.
  void write(const dnode::FrameHeader& header, base::ByteChain& message, base::BlockPool& blocks,
             base::ByteChain& output);

 private:
  /// Where the payload of the current frame goes.
  enum class Payload : std::uint8_t {
    None,      // Between two frames.
    Skipped,   // Nowhere.
    Gathered,  // To gathered_, until its announced length has come.
    Measured,  // It stays with the caller, until the message has ended.
  };

  bool is_wanted(dnode::FrameType type) const noexcept;
  bool on_header();
  bool take_key();
  bool gather(const dnode::FrameParser::Step& step);
  Step measure(std::string_view bytes, std::size_t taken_bytes);
  Step fail(std::string_view problem) noexcept;
  void write_header(dnode::FrameHeader header, std::uint64_t message_bytes, base::BlockPool& blocks,
                    base::ByteChain& output);

  Terms terms_;
  MessageMeter* meter_;
  dnode::FrameParser frames_;
  std::optional<dnode::PayloadCipher> cipher_;  // Set: what is sent is encrypted.
  std::string own_key_;                         // Goes with the first frame.
  std::string gathered_;
  std::string encrypted_;  // Of what is being written.
  std::string_view problem_;
  std::uint32_t key_count_ = 0;
  Payload payload_ = Payload::None;
  bool is_bad_message_ = false;
};

}  // namespace kvferry::ring
