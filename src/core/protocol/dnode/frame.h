// This header defines the frames in which ring nodes exchange messages, and writes their headers.
//
//     "   $2014$ 17 3 0 1 1 *1 d *28\r\n" and 28 bytes of payload
//                |  | | | |  | |  |
//                |  | | | |  | |  payload bytes
//                |  | | | |  data: its length, its bytes (a letter, a key or a trace)
//                |  | | | same datacenter
//                |  | | version
//                |  | flags: 1 means that the payload is encrypted
//                |  type
//                id, which the reply repeats
//
// Source:    The messages of Netflix Dynomite, recorded from running nodes.
// Threads:   The functions are pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvferry::dnode {

/// The longest data is an encrypted session key, which has the size of the ring's RSA key.
inline constexpr std::size_t kDataBytesMax = 512;
/// The largest payload that a header may announce. Payloads are streamed, not buffered.
inline constexpr std::uint64_t kPayloadBytesMax = 0xFFFF'FFFF;

/// The values are those on the wire. A frame with another type is not an error.
enum class FrameType : std::uint16_t {
  Unknown = 0,
  Debug = 1,
  ParseError = 2,
  Request = 3,  // To be run on the receiver's own store.
  Forward = 4,  // To be run on all replicas of the receiver's datacenter.
  Reply = 5,    // Answers a Request or a Forward.
  Handshake = 6,
  GossipSyn = 7,  // The only gossip (gossip.h) that C nodes send. It gets no reply.
  GossipSynReply = 8,
  GossipAck = 9,
  GossipDigestSyn = 10,
  GossipDigestAck = 11,
  GossipDigestAck2 = 12,
  GossipShutdown = 13,
  // These are kvferry's own, sent only to nodes that announce them. Their lengths are exact.
  FirstMessage = 64,   // Up to MessageReply: requests of the convergence protocol.
  Post = 77,           // A message of a range's log, which gets no reply.
  MessageReply = 127,  // May overtake other replies.
};

constexpr bool is_message(FrameType type) noexcept {
  return type >= FrameType::FirstMessage && type < FrameType::MessageReply;
}

/// The data field has these values when it carries no key.
inline constexpr std::string_view kPlainData = "d";
inline constexpr std::string_view kGossipData = "a";

struct FrameHeader {
  std::uint64_t id = 0;
  FrameType type = FrameType::Unknown;
  bool is_encrypted = false;
  bool is_same_dc = true;  // Sender and receiver are in the same datacenter.
  std::uint32_t version = 1;
  std::string_view data = kPlainData;
  /// The announced size. Dynomite's C nodes may announce too much for an unencrypted request or
  /// reply that they forward. Such a payload ends where its message ends.
  std::uint64_t payload_bytes = 0;

  /// Whether `data` is an encrypted session key, which applies from this frame on.
  bool has_key() const noexcept { return is_encrypted && data.size() > 1; }
  bool operator==(const FrameHeader&) const = default;
};

/// Serialises a header into its own buffer, exactly as Dynomite's C nodes do.
class HeaderText {
 public:
  /// `header.data` must have 1 to kDataBytesMax bytes.
  explicit HeaderText(const FrameHeader& header) noexcept;
  /// The view is valid as long as this object.
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  /// Space for the magic, the separators and the longest numbers.
  static constexpr std::size_t kFieldBytesMax = 96;

  std::array<char, kFieldBytesMax + kDataBytesMax> bytes_;
  std::size_t size_ = 0;
};

/// The buffer size that write_plain_header() needs.
inline constexpr std::size_t kPlainHeaderBytesMax = 80;

/// Writes the same bytes as HeaderText to `out`, for an unencrypted request or reply, and returns
/// their size. It uses only the id, the type and is_same_dc of `header`.
/// `out` must have room for kPlainHeaderBytesMax bytes.
std::size_t write_plain_header(const FrameHeader& header, std::uint64_t payload_bytes,
                               char* out) noexcept;

}  // namespace kvferry::dnode
