// FrameParser parses a peer's frames, which arrive in arbitrary pieces. The caller passes each byte
// once, and the parser never buffers a payload.
//
// A header's payload size can be wrong (FrameHeader::payload_bytes). After Found::Header the caller
// may therefore either continue with parse(), which trusts the size, or parse the message itself
// and then call end_payload().
//
// Like Dynomite's C nodes, the parser skips a limited number of bytes between frames, which are
// left over from a wrong payload size. It skips only spaces after an encrypted frame, because an
// encrypted payload can look like a header.
//
// Lifetime:  Payload pieces point into the caller's bytes. header().data lasts for one frame.
// Threads:   It is not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/protocol/dnode/frame.h"

namespace kvferry::dnode {

/// The limit on the bytes searched for the next frame, including its magic.
inline constexpr std::size_t kSearchedBytesMax = std::size_t{64} * 1024;

enum class FrameError : std::uint8_t {
  NoFrame,          // No frame within kSearchedBytesMax.
  OutOfStep,        // Other bytes than a frame follow an encrypted frame.
  BadNumber,        // A header field is not a number, or is not followed by one space.
  NumberTooLarge,   // A number exceeds the range of its field.
  BadFlags,         // Compression or another unsupported flag.
  BadData,          // The data field is empty, too long, or not where it belongs.
  PayloadTooLarge,  // Beyond kPayloadBytesMax.
};
/// Describes `error` in a clause.
std::string_view text_of(FrameError error) noexcept;

class FrameParser {
 public:
  enum class Found : std::uint8_t {
    More,     // All bytes were consumed, and more are needed.
    Header,   // header() is complete. If is_between(), the frame has no payload.
    Payload,  // `payload` is the next piece. If is_between(), it is the last.
    Bad,      // The framing is lost, so the caller must close the connection. See error().
  };
  struct Step {
    Found found;
    std::size_t taken_bytes;
    std::string_view payload{};
  };

  FrameParser() = default;
  FrameParser(const FrameParser&) = delete;  // header_ views data_.
  FrameParser& operator=(const FrameParser&) = delete;

  /// Consumes `bytes` up to the first header, payload piece or error.
  Step parse(std::string_view bytes) noexcept;
  /// Reports that the caller has consumed the rest of the payload, so a new frame comes next.
  void end_payload() noexcept { phase_ = Phase::Magic; }

  /// Returns the header of the latest frame.
  const FrameHeader& header() const noexcept { return header_; }
  FrameError error() const noexcept { return error_; }
  /// Whether a frame has ended and no byte of the next header has been seen.
  bool is_between() const noexcept { return phase_ == Phase::Magic && searched_bytes_ == 0; }
  /// Returns how many frames were found after skipping bytes other than spaces.
  std::uint64_t resync_count() const noexcept { return resync_count_; }

 private:
  /// What the next byte belongs to, in the order of the wire.
  enum class Phase : std::uint8_t {
    Magic,
    Id,
    Type,
    Flags,
    Version,
    SameDc,
    DataMark,
    DataLength,
    Data,
    DataEnd,
    PayloadMark,
    PayloadLength,
    LineEnd,
    Payload,
    Bad,
  };

  /// Parses a complete header of an unencrypted request or reply in one step, and returns its size.
  /// Returns 0 to leave the input to take_header_byte(), which gives the same results.
  std::size_t take_usual_header(std::string_view bytes) noexcept;
  bool take_header_byte(char byte) noexcept;
  bool take_magic(char byte) noexcept;
  bool take_number(char byte) noexcept;
  bool on_number() noexcept;
  bool take_mark(char byte, char expected, Phase next) noexcept;
  bool fail(FrameError error) noexcept;
  void expect_number(Phase phase) noexcept;

  FrameHeader header_;
  std::string data_;
  std::uint64_t number_ = 0;        // Value of the current field so far.
  std::uint64_t payload_left_ = 0;  // Missing bytes of the current payload.
  std::uint64_t resync_count_ = 0;
  std::size_t data_bytes_ = 0;      // As announced.
  std::size_t searched_bytes_ = 0;  // Since the last frame.
  Phase phase_ = Phase::Magic;
  FrameError error_ = FrameError::NoFrame;
  std::uint8_t magic_bytes_ = 0;  // How many bytes of the magic have matched.
  std::uint8_t digits_ = 0;
  bool has_garbage_ = false;  // Bytes other than spaces were skipped.
  bool has_encrypted_ = false;
};

}  // namespace kvferry::dnode
