#include "core/protocol/dnode/frame.h"

#include <algorithm>
#include <charconv>

#include "core/base/check.h"

namespace kvferry::dnode {

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to size_ only
HeaderText::HeaderText(const FrameHeader& header) noexcept {
  KVF_CHECK(!header.data.empty() && header.data.size() <= kDataBytesMax);
  char* at = bytes_.data();
  const auto add = [&at](std::string_view text) { at = std::copy(text.begin(), text.end(), at); };
  const auto add_number = [&at, end = at + bytes_.size()](std::uint64_t number) {
    if (number < 10) {
      *at++ = static_cast<char>('0' + number);
    } else {
      at = std::to_chars(at, end, number).ptr;
    }
  };
  add("   $2014$ ");
  add_number(header.id);
  add(" ");
  add_number(static_cast<std::uint64_t>(header.type));
  add(" ");
  add_number(header.is_encrypted ? 1 : 0);
  add(" ");
  add_number(header.version);
  add(" ");
  add_number(header.is_same_dc ? 1 : 0);
  add(" *");
  add_number(header.data.size());
  add(" ");
  add(header.data);
  add(" *");
  add_number(header.payload_bytes);
  add("\r\n");
  size_ = static_cast<std::size_t>(at - bytes_.data());
}

std::size_t write_plain_header(const FrameHeader& header, std::uint64_t payload_bytes,
                               char* out) noexcept {
  constexpr std::string_view kFront = "   $2014$ ";
  constexpr std::string_view kMiddle = " T 0 1 S *1 d *";
  constexpr std::size_t kTypeAt = kMiddle.find('T');
  constexpr std::size_t kSameDcAt = kMiddle.find('S');
  constexpr std::size_t kNumberBytesMax = 20;
  KVF_DCHECK(header.type <= FrameType::Reply);
  char* at = out + kFront.copy(out, kFront.size());
  char* const middle = std::to_chars(at, at + kNumberBytesMax, header.id).ptr;
  at = middle + kMiddle.copy(middle, kMiddle.size());
  middle[kTypeAt] = static_cast<char>('0' + static_cast<int>(header.type));
  middle[kSameDcAt] = header.is_same_dc ? '1' : '0';
  at = std::to_chars(at, at + kNumberBytesMax, payload_bytes).ptr;
  *at++ = '\r';
  *at++ = '\n';
  return static_cast<std::size_t>(at - out);
}

}  // namespace kvferry::dnode
