// FrameParser: cuts frames out of the bytes of a peer, in whatever pieces they come.
//
// It is given each byte once and keeps none of a payload: pieces of it are views of what was given.
//
// Where a payload ends is not always known from its header (FrameHeader::payload_bytes). So there
// are two ways to read one after Found::Header: go on with parse(), which counts bytes; or take the
// message oneself from the bytes that follow, and say so with end_payload().
//
// What stands between two frames is skipped up to a limit, as the C implementation does: it is what
// is left of a payload that was announced too large or too small. A connection that has carried an
// encrypted frame gets no such indulgence, since its payloads may look like anything.
//
// Lifetime:  pieces of payload die with the bytes; header().data with the next frame.
// Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/dnode/frame.h"

namespace kvferry::dnode {

/// Most bytes that are looked at in search of the next frame, those of its magic included.
inline constexpr std::size_t kSearchedBytesMax = std::size_t{64} * 1024;

enum class FrameError : std::uint8_t {
  NoFrame,          // kSearchedBytesMax without one.
  OutOfStep,        // Something else than a frame after an encrypted one.
  BadNumber,        // A field of the header is no number, or is not followed by one blank.
  NumberTooLarge,   // Beyond what its field holds.
  BadFlags,         // Compression, and whatever else nobody uses.
  BadData,          // The data field is empty, too long, or not where it belongs.
  PayloadTooLarge,  // Beyond kPayloadBytesMax.
};
/// What was wrong, as a part of a sentence.
std::string_view text_of(FrameError error) noexcept;

class FrameParser {
 public:
  enum class Found : std::uint8_t {
    More,     // All bytes were taken, and there is nothing to tell yet.
    Header,   // header() is complete; when is_between(), the frame has no payload.
    Payload,  // `payload` is the next piece of it; when is_between(), the last one.
    Bad,      // error() says why. Nobody knows where the next frame begins: close the connection.
  };
  struct Step {
    Found found;
    std::size_t taken_bytes;
    std::string_view payload{};
  };

  FrameParser() = default;
  FrameParser(const FrameParser&) = delete;  // header_ views data_.
  FrameParser& operator=(const FrameParser&) = delete;

  /// Goes on with `bytes`, and stops at the first thing to tell.
  Step parse(std::string_view bytes) noexcept;
  /// The caller has taken the rest of the payload by itself: what it gives next is another frame.
  void end_payload() noexcept { phase_ = Phase::Magic; }

  /// Of the frame that was begun last.
  const FrameHeader& header() const noexcept { return header_; }
  FrameError error() const noexcept { return error_; }
  /// A frame has ended, and no byte of the next header was seen.
  bool is_between() const noexcept { return phase_ == Phase::Magic && searched_bytes_ == 0; }
  /// How often something else than blanks stood in front of a frame that was found.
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

  /// Reads the header of a plain request or reply that is there whole, in one go, and gives its
  /// size. 0: it is left to take_header_byte(), which agrees wherever this finds one.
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
  std::uint64_t number_ = 0;        // Of the field that is being read.
  std::uint64_t payload_left_ = 0;  // Of the payload that is being counted.
  std::uint64_t resync_count_ = 0;
  std::size_t data_bytes_ = 0;      // As announced.
  std::size_t searched_bytes_ = 0;  // Since the last frame.
  Phase phase_ = Phase::Magic;
  FrameError error_ = FrameError::NoFrame;
  std::uint8_t magic_bytes_ = 0;  // How many bytes of the magic have matched.
  std::uint8_t digits_ = 0;
  bool has_garbage_ = false;  // Something else than blanks was skipped.
  bool has_encrypted_ = false;
};

}  // namespace kvferry::dnode
