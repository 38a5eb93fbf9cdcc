// Frames: how nodes of a ring wrap what they say to each other.
//
//     "   $2014$ 17 3 0 1 1 *1 d *28\r\n" and 28 bytes of payload
//                |  | | | |  | |  |
//                |  | | | |  | |  payload bytes
//                |  | | | |  data: its length, its bytes (a letter, a key or a trace)
//                |  | | | same datacenter
//                |  | | version
//                |  | flags: 1 says that the payload is encrypted
//                |  type
//                id, which the reply repeats
//
// Source:    the messages of Netflix Dynomite, recorded from running nodes.
// Threads:   pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvferry::dnode {

/// An encrypted session key, as long as the RSA key that all nodes share: 4096 bits at most.
inline constexpr std::size_t kDataBytesMax = 512;
/// What a header may announce. Payloads are streamed, so nobody keeps as much.
inline constexpr std::uint64_t kPayloadBytesMax = 0xFFFF'FFFF;

/// The numbers are those of the wire. Others may come, and are no fault.
enum class FrameType : std::uint16_t {
  Unknown = 0,
  Debug = 1,
  ParseError = 2,
  Request = 3,  // To be run on the receiver's own store.
  Forward = 4,  // To be run on all replicas of the receiver's datacenter.
  Reply = 5,    // To either.
  Handshake = 6,
  GossipSyn = 7,  // gossip.h; the only gossip that the C implementation sends. Not answered.
  GossipSynReply = 8,
  GossipAck = 9,
  GossipDigestSyn = 10,
  GossipDigestAck = 11,
  GossipDigestAck2 = 12,
  GossipShutdown = 13,
  // kvferry's own, sent only to nodes that have announced them. Their length is always true.
  FirstMessage = 64,   // Up to MessageReply: requests of the convergence protocol.
  MessageReply = 127,  // May overtake other replies.
};

constexpr bool is_message(FrameType type) noexcept {
  return type >= FrameType::FirstMessage && type < FrameType::MessageReply;
}

/// What stands in data where no key does.
inline constexpr std::string_view kPlainData = "d";
inline constexpr std::string_view kGossipData = "a";

struct FrameHeader {
  std::uint64_t id = 0;
  FrameType type = FrameType::Unknown;
  bool is_encrypted = false;
  bool is_same_dc = true;  // Sender and receiver are of one datacenter.
  std::uint32_t version = 1;
  std::string_view data = kPlainData;
  /// As announced. Nodes of the C implementation may announce too much for requests and replies
  /// that they pass on in plain text: there the end of the message is the end of the payload.
  std::uint64_t payload_bytes = 0;

  /// Whether data is an encrypted session key, which holds from this frame on.
  bool has_key() const noexcept { return is_encrypted && data.size() > 1; }
  bool operator==(const FrameHeader&) const = default;
};

/// The bytes of a header as the C implementation writes them, in memory of its own; the payload
/// follows them.
class HeaderText {
 public:
  /// `header.data` has 1 to kDataBytesMax bytes.
  explicit HeaderText(const FrameHeader& header) noexcept;
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  /// Magic, blanks and the longest numbers.
  static constexpr std::size_t kFieldBytesMax = 96;

  std::array<char, kFieldBytesMax + kDataBytesMax> bytes_;
  std::size_t size_ = 0;
};

/// Room that write_plain_header() needs.
inline constexpr std::size_t kPlainHeaderBytesMax = 80;

/// What HeaderText gives for a request or reply that is not encrypted, written in place; returns
/// its size. Of `header` only the id, the type and is_same_dc are read.
std::size_t write_plain_header(const FrameHeader& header, std::uint64_t payload_bytes,
                               char* out) noexcept;

}  // namespace kvferry::dnode
