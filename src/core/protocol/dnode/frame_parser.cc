#include "core/protocol/dnode/frame_parser.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>

#include "core/base/check.h"

namespace kvferry::dnode {

namespace {

/// The magic includes the space that always follows it.
constexpr std::string_view kMagic = "$2014$ ";
constexpr std::uint8_t kDigitsMax = 20;

/// The mask covers the flags that Dynomite's C implementation defines. We support only encryption.
constexpr std::uint64_t kFlagsMask = 15;
constexpr std::uint64_t kFlagEncrypted = 1;

/// In the order of FrameError.
constexpr std::array<std::string_view, 7> kErrors = {
    "no frame was found within 64 KiB",      "unexpected bytes follow an encrypted frame",
    "a field of the header is not a number", "a number in the header is too large",
    "its flags are not supported",           "its data field is damaged",
    "the payload is larger than 4 GiB",
};
static_assert(static_cast<std::size_t>(FrameError::PayloadTooLarge) + 1 == kErrors.size());

/// Takes `text` from the front of `rest`, if it is there.
inline bool take_literal(std::string_view& rest, std::string_view text) noexcept {
  if (rest.size() < text.size() || std::memcmp(rest.data(), text.data(), text.size()) != 0) {
    return false;
  }
  rest.remove_prefix(text.size());
  return true;
}

/// Takes one to `digits_max` digits, too few to overflow, from the front of `rest`.
inline bool take_digits(std::string_view& rest, std::size_t digits_max,
                        std::uint64_t& number) noexcept {
  const std::size_t end = std::min(rest.size(), digits_max);
  std::size_t at = 0;
  std::uint64_t sum = 0;
  for (; at < end && rest[at] >= '0' && rest[at] <= '9'; ++at) {
    sum = sum * 10 + static_cast<std::uint64_t>(rest[at] - '0');
  }
  number = sum;
  rest.remove_prefix(at);
  return at != 0;
}

}  // namespace

std::string_view text_of(FrameError error) noexcept {
  return kErrors[static_cast<std::size_t>(error)];
}

FrameParser::Step FrameParser::parse(std::string_view bytes) noexcept {
  if (phase_ == Phase::Payload) {
    const std::string_view piece = bytes.substr(0, payload_left_);
    payload_left_ -= piece.size();
    if (payload_left_ == 0) {
      end_payload();
    }
    return {.found = piece.empty() ? Found::More : Found::Payload,
            .taken_bytes = piece.size(),
            .payload = piece};
  }
  if (phase_ == Phase::Magic && searched_bytes_ == 0) {
    if (const std::size_t size = take_usual_header(bytes); size != 0) [[likely]] {
      return {.found = Found::Header, .taken_bytes = size};
    }
  }
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    if (!take_header_byte(bytes[at])) {
      return {.found = Found::Bad, .taken_bytes = at};
    }
    if (phase_ == Phase::Payload) {
      if (payload_left_ == 0) {
        end_payload();
      }
      return {.found = Found::Header, .taken_bytes = at + 1};
    }
  }
  return {.found = Found::More, .taken_bytes = bytes.size()};
}

std::size_t FrameParser::take_usual_header(std::string_view bytes) noexcept {
  constexpr std::size_t kLengthDigitsMax = 9;  // Below kPayloadBytesMax.
  std::string_view rest = bytes;
  std::uint64_t id = 0;
  std::uint64_t type = 0;
  std::uint64_t same_dc = 0;
  std::uint64_t length = 0;
  const bool is_usual =
      take_literal(rest, "   $2014$ ") && take_digits(rest, kDigitsMax - 1, id) &&
      take_literal(rest, " ") && take_digits(rest, 3, type) && take_literal(rest, " 0 1 ") &&
      take_digits(rest, 1, same_dc) && take_literal(rest, " *1 d *") &&
      take_digits(rest, kLengthDigitsMax, length) && take_literal(rest, "\r\n") && length != 0;
  if (!is_usual) {
    return 0;
  }
  header_ = {.id = id,
             .type = static_cast<FrameType>(type),
             .is_same_dc = same_dc != 0,
             .payload_bytes = length};
  payload_left_ = length;
  phase_ = Phase::Payload;
  return bytes.size() - rest.size();
}

bool FrameParser::take_header_byte(char byte) noexcept {
  switch (phase_) {
    case Phase::Magic:
      return take_magic(byte);
    case Phase::DataMark:
      return take_mark(byte, '*', Phase::DataLength);
    case Phase::Data:
      data_ += byte;
      phase_ = data_.size() == data_bytes_ ? Phase::DataEnd : Phase::Data;
      return true;
    case Phase::DataEnd:
      return take_mark(byte, ' ', Phase::PayloadMark);
    case Phase::PayloadMark:
      return take_mark(byte, '*', Phase::PayloadLength);
    case Phase::LineEnd:
      header_.data = data_;
      payload_left_ = header_.payload_bytes;
      phase_ = Phase::Payload;
      return byte == '\n' || fail(FrameError::BadNumber);
    case Phase::Bad:
      return false;
    default:
      return take_number(byte);
  }
}

bool FrameParser::take_magic(char byte) noexcept {
  if (byte != kMagic[magic_bytes_]) {
    has_garbage_ = has_garbage_ || magic_bytes_ != 0 || byte != ' ';
    if (has_garbage_ && has_encrypted_) {
      return fail(FrameError::OutOfStep);
    }
    // The magic's second "$" may be the first byte of the real magic.
    const bool is_restart = magic_bytes_ + 1 == kMagic.size() && byte == kMagic[1];
    magic_bytes_ = is_restart ? 1 : 0;
  }
  if (byte == kMagic[magic_bytes_]) {
    ++magic_bytes_;
  }
  if (++searched_bytes_ > kSearchedBytesMax) {
    return fail(FrameError::NoFrame);
  }
  if (magic_bytes_ == kMagic.size()) {
    resync_count_ += has_garbage_ ? 1 : 0;
    magic_bytes_ = 0;
    has_garbage_ = false;
    searched_bytes_ = 0;
    header_ = {};
    expect_number(Phase::Id);
  }
  return true;
}

void FrameParser::expect_number(Phase phase) noexcept {
  phase_ = phase;
  number_ = 0;
  digits_ = 0;
}

bool FrameParser::take_mark(char byte, char expected, Phase next) noexcept {
  expect_number(next);
  return byte == expected || fail(FrameError::BadData);
}

bool FrameParser::take_number(char byte) noexcept {
  if (byte >= '0' && byte <= '9') {
    constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();
    const auto digit = static_cast<std::uint64_t>(byte - '0');
    if (++digits_ > kDigitsMax || number_ > (kMax - digit) / 10) {
      return fail(FrameError::NumberTooLarge);
    }
    number_ = number_ * 10 + digit;
    return true;
  }
  if (digits_ == 0 || byte != (phase_ == Phase::PayloadLength ? '\r' : ' ')) {
    return fail(FrameError::BadNumber);
  }
  return on_number();
}

/// Stores the numeric field that has just ended, and moves on to the next.
bool FrameParser::on_number() noexcept {
  switch (phase_) {
    case Phase::Id:
      header_.id = number_;
      expect_number(Phase::Type);
      return true;
    case Phase::Type:
      if (number_ > std::numeric_limits<std::uint16_t>::max()) {
        return fail(FrameError::NumberTooLarge);
      }
      header_.type = static_cast<FrameType>(number_);
      expect_number(Phase::Flags);
      return true;
    case Phase::Flags:
      header_.is_encrypted = (number_ & kFlagsMask) == kFlagEncrypted;
      has_encrypted_ = has_encrypted_ || header_.is_encrypted;
      if ((number_ & kFlagsMask) > kFlagEncrypted) {
        return fail(FrameError::BadFlags);
      }
      expect_number(Phase::Version);
      return true;
    case Phase::Version:
      if (number_ > std::numeric_limits<std::uint32_t>::max()) {
        return fail(FrameError::NumberTooLarge);
      }
      header_.version = static_cast<std::uint32_t>(number_);
      expect_number(Phase::SameDc);
      return true;
    case Phase::SameDc:
      header_.is_same_dc = number_ != 0;
      phase_ = Phase::DataMark;
      return digits_ == 1 || fail(FrameError::BadNumber);
    case Phase::DataLength:
      if (number_ == 0 || number_ > kDataBytesMax) {
        return fail(FrameError::BadData);
      }
      data_.clear();
      data_bytes_ = number_;
      phase_ = Phase::Data;
      return true;
    default:
      KVF_DCHECK(phase_ == Phase::PayloadLength);
      header_.payload_bytes = number_;
      phase_ = Phase::LineEnd;
      return number_ <= kPayloadBytesMax || fail(FrameError::PayloadTooLarge);
  }
}

bool FrameParser::fail(FrameError error) noexcept {
  phase_ = Phase::Bad;
  error_ = error;
  return false;
}

}  // namespace kvferry::dnode
